<script lang="ts">
  import { untrack } from "svelte";
  import { may, maySome } from "../../api/access.svelte";
  import { listOf, listResources } from "../../api/lists";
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
  import StaleHome from "../../editor/StaleHome.svelte";
  import { href, inScope, scope } from "../../shell/router.svelte";
  import { listenersTo, routesTo } from "./reach";

  let { name }: { name: string } = $props();

  const specificFirst = ["route", "service", "listener", "gateway", "namespace", "tenant"];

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
    ["route", "gateway"].some((kind) => may("list", kind) === false) ||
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

  const seesRoutes = $derived(maySome("list", "route"));
  const seesGateways = $derived(maySome("list", "gateway"));

  /** Returns the targets that requests pass on their way to the service, as LEVEL/GATEWAY/NAME. */
  async function readTargets(): Promise<string[]> {
    const [routes, gateways] = await Promise.all([
      seesRoutes ? routesTo(name, { ...scope }) : [],
      seesGateways ? listOf("gateway", { ...scope }) : [],
    ]);
    const entrances = gateways.flatMap((gateway) =>
      listenersTo(name, routes, gateway).flatMap((listener) => [
        `gateway//${gateway.name}`,
        `listener/${gateway.name}/${listener}`,
      ]),
    );
    return ["namespace//", `service//${name}`, ...routes.map((route) => `route//${route.name}`), ...entrances];
  }
  const targets = query(() => (seesRoutes === undefined || seesGateways === undefined ? undefined : readTargets()), {
    on: (change) => inScope(change) && ["route", "gateway"].includes(change.kind),
  });

  const level = (target?: Target): string => enumText(target?.kind ?? "", "TARGET_KIND_");

  function applies({ namespace, target }: { namespace: string; target?: Target }): boolean {
    if (level(target) === "tenant") return true;
    if (namespace !== scope.namespace || !target) return false;
    return !!targets.data?.includes(`${level(target)}/${target.gateway}/${target.name}`);
  }

  const rank = ({ target }: { target?: Target }): number => specificFirst.indexOf(level(target));
</script>

<Card
  title="Policies"
  description="The policies that target the service, its routes, listeners and gateways in this namespace, the namespace or the tenant, most specific first."
  flush
>
  {#if limited}<p class="note">Policies that your roles do not let you list are not shown.</p>{/if}
  <StaleCopies rows={policies.data?.filter(applies)} />
  <StaleHome kinds={policyKinds} />
  <Load query={targets}>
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
              {#if row.target?.gateway}<span class="muted">of gateway</span> <Name value={row.target.gateway} />{/if}
            </td>
            <td><Time value={row.time} /></td>
            <td><Name value={row.author} /></td>
          {/snippet}
          {#snippet empty()}
            {#if limited}<Empty title="No policy that you may list applies to this service" />{:else}
              <Empty title="No policy applies to this service">
                Proxies use their defaults, or the policies of a shared gateway in another namespace. To set timeouts
                and retries, add a
                <a href={href(["resources", "resilience"])}>resilience policy</a>.
              </Empty>{/if}
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Load>
</Card>
