<script lang="ts">
  import { untrack } from "svelte";
  import { may, maySome } from "../../api/access.svelte";
  import { listResources } from "../../api/lists";
  import { policyKinds, type PolicyKind } from "../../api/policies";
  import { query } from "../../api/query.svelte";
  import type { Target } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { enumText } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, scope } from "../../shell/router.svelte";

  /** `routes` are the names of the routes that lead to the service. */
  let { name, routes }: { name: string; routes: string[] } = $props();

  const specificFirst = ["route", "service", "namespace", "tenant"];

  // Policies for the whole tenant are stored in its default namespace.
  const namespaces = $derived(scope.namespace === "default" ? ["default"] : [scope.namespace, "default"]);
  const lists = $derived(
    policyKinds.flatMap((kind) =>
      namespaces.map((namespace) => ({ kind, namespace, allowed: maySome("list", kind, { namespace }) })),
    ),
  );
  // A string, so that the answers to other permission checks do not cause a read.
  const answers = $derived(lists.map(({ allowed }) => allowed ?? "?").join());
  const limited = $derived(
    may("list", "route") === false ||
      lists.some(({ kind, namespace }) => may("list", kind, "", { namespace }) === false),
  );

  const read = (kind: PolicyKind, namespace: string) =>
    listResources(kind, { ...scope, namespace }).then((resources) =>
      resources.map(({ author, time, [kind]: policy }) => ({
        kind,
        namespace,
        author,
        time,
        name: policy?.name ?? "",
        target: policy?.target,
        source: policy?.source,
      })),
    );

  const policies = query(
    () => {
      if (answers.includes("?")) return undefined;
      const readable = untrack(() => lists).filter(({ allowed }) => allowed);
      return Promise.all(readable.map(({ kind, namespace }) => read(kind, namespace))).then((all) => all.flat());
    },
    { on: ({ kind, tenant }) => tenant === scope.tenant && policyKinds.some((other) => other === kind), keep: true },
  );

  const level = (target?: Target): string => enumText(target?.kind ?? "", "TARGET_KIND_");

  function applies({ namespace, target }: { namespace: string; target?: Target }): boolean {
    if (level(target) === "tenant") return true;
    if (namespace !== scope.namespace || !target) return false;
    const names = level(target) === "service" ? [name] : level(target) === "route" ? routes : [];
    return level(target) === "namespace" || names.includes(target.name);
  }

  const rank = ({ target }: { target?: Target }): number => specificFirst.indexOf(level(target));
</script>

<Card
  title="Policies"
  description="The policies that target the service, its routes, its namespace or its tenant, most specific first."
  flush
>
  {#if limited}<p class="note">Policies that your roles do not let you list are not shown.</p>{/if}
  <StaleCopies rows={policies.data?.filter(applies)} />
  <Load query={policies}>
    {#snippet children(all)}
      <Table
        label="Policies"
        columns={["Policy", "Kind", "Target", "Changed", "Author"]}
        rows={all.filter(applies).sort((a, b) => rank(a) - rank(b))}
        key={(row) => `${row.kind}/${row.namespace}/${row.name}`}
      >
        {#snippet cells(row)}
          <td>
            <a href={href(["resources", row.kind, row.name], { namespace: row.namespace })}>
              <Name value={row.name} />
            </a>
          </td>
          <td>{row.kind}</td>
          <td class="nowrap">
            <span class="muted">{level(row.target)}</span>
            <Name value={row.target?.name || (level(row.target) === "tenant" ? scope.tenant : scope.namespace)} />
            {#if row.target?.gateway}<span class="muted">through gateway</span> <Name value={row.target.gateway} />{/if}
          </td>
          <td><Time value={row.time} /></td>
          <td><Name value={row.author} /></td>
        {/snippet}
        {#snippet empty()}
          {#if limited}<Empty title="No policy that you may list applies to this service" />{:else}
            <Empty title="No policy applies to this service">
              Proxies use their defaults, or the policies of their gateway. To set timeouts and retries, add a
              <a href={href(["resources", "resilience"])}>resilience policy</a>.
            </Empty>{/if}
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
