<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { listOf, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { Secret } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, route, scope, setParams } from "../../shell/router.svelte";
  import { currentOf, rotationOf, toneOf } from "./metadata";
  import WriteButton from "./WriteButton.svelte";

  const secrets = query(() => listOf("secret", { ...scope }), { on: ["secret"] });

  const filter = $derived(route.param("q"));
  const matches = ({ name, description }: Secret): boolean =>
    `${name} ${description}`.toLowerCase().includes(filter.trim().toLowerCase());
</script>

<Page title="Secrets" description="Passwords and keys, encrypted and versioned. Values are shown only on request.">
  {#snippet actions()}
    {#if maySome("create", "secret")}<WriteButton />{/if}
  {/snippet}
  <div class="row">
    <input
      type="search"
      aria-label="Filter secrets"
      placeholder="Filter secrets"
      value={filter}
      oninput={(event) => setParams({ q: event.currentTarget.value })}
    />
  </div>
  <Limited kind="secret" />
  <StaleCopies kind="secret" rows={secrets.data?.map(({ name, status }) => ({ name, region: status?.home }))} />
  <Load query={secrets}>
    {#snippet children(all)}
      <Card flush>
        <Table
          label="Secrets"
          columns={["Secret", ">Version", "State", "Written", "Rotation", "Regions"]}
          rows={all.filter(matches)}
          key={(secret) => secret.name}
        >
          {#snippet cells(secret)}
            {const current = $derived(currentOf(secret))}
            <td>
              <a href={href(["secrets", secret.name])}><Name value={secret.name} /></a>
              {#if secret.description}<p class="muted"><Name value={secret.description} /></p>{/if}
            </td>
            <td class="number">{current?.version ?? "–"}</td>
            <td><Badge tone={toneOf(current)}>{current?.state ?? "no value"}</Badge></td>
            <td><Time value={current?.created} /></td>
            <td>
              {rotationOf(secret) || "–"}
              {#if secret.status?.rotation?.error}<Badge tone="bad">failing</Badge>{/if}
            </td>
            <td>
              <Name
                value={secret.status?.home ? `Copy from ${secret.status.home}` : secret.regions.join(", ") || "–"}
              />
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title={all.length ? "No secret matches the filter" : noneTitle("secret", "secrets")}>
              {#if all.length}
                Change or clear the filter.
              {:else}
                Run <code>supercluster secret put db/main password</code>, or <code>supercluster import vault</code>.
              {/if}
            </Empty>
          {/snippet}
        </Table>
      </Card>
    {/snippet}
  </Load>
</Page>
