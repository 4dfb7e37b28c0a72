<!-- Lists the tokens of the Vault and Consul APIs and the users of the etcd API. -->
<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { ListTokensResponse, Token } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { scope } from "../../shell/router.svelte";
  import Description from "./Description.svelte";
  import { otherApis } from "./apis";
  import { withoutSecret } from "./rbac";

  /** A tenant can have 200,000 such tokens, so pages are read on request. */
  let pages = $derived.by(() => (void scope.tenant, 1));

  async function list(tenant: string, pages: number) {
    const tokens: Token[] = [];
    let page_token = "";
    do {
      const params = { tenant, all: true, allowed_only: true, page_size: 5000, page_token };
      const page = await api.get<ListTokensResponse>("/tokens", params);
      tokens.push(...page.tokens.filter((token) => token.api in otherApis));
      page_token = page.next_page_token;
    } while (page_token && --pages);
    return { tokens, more: !!page_token };
  }
  // The change stream reports these tokens only to region-wide roles, and etcd users not at all.
  const credentials = query(() => list(scope.tenant, pages), { poll: 10_000, keep: true });

  const limited = $derived(
    Object.values(otherApis).filter(({ toList }) => toList.some((need) => may(...need) === false)),
  );

  // The filter stays out of the URL, because a pasted SecretID cannot be told from an AccessorID.
  let filter = $state("");
  function matches({ api, namespace, name, accessor, description, policies }: Token): boolean {
    const text = withoutSecret(filter).toLowerCase();
    return [api, namespace, name, accessor, description, ...policies].some((part) => part.toLowerCase().includes(text));
  }

  const idOf = (token: Token): string => token.accessor || token.name;

  function mayRevoke(token: Token): boolean {
    const { tenant, namespace } = token;
    const need = otherApis[token.api].toRevoke(token.name);
    return !!maySome("delete", "token", { tenant }) && !!may(...need, { tenant, namespace });
  }

  async function revoke(token: Token): Promise<void> {
    const { tenant, namespace } = token;
    const { noun, effect } = otherApis[token.api];
    await act({
      title: `Revoke the ${noun} ${token.name}?`,
      text: effect,
      confirm: "Revoke",
      destructive: true,
      command: () => cli("token", "revoke", idOf(token), ["--api", token.api], scopeFlags({ tenant, namespace })),
      run: () =>
        api.delete(`/tokens/${token.accessor || `user/${segment(token.name)}`}`, { tenant, namespace, api: token.api }),
      done: `The ${noun} was revoked.`,
    });
    credentials.refresh();
  }
</script>

<Card
  title="Vault, Consul and etcd credentials"
  description="The tokens and users of the other APIs, in each namespace of the tenant in which you may list them."
  flush
>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter the credentials"
      placeholder="Filter"
      autocomplete="off"
      bind:value={filter}
    />
  {/snippet}
  {#if limited.length}
    <p class="note">
      The list may be incomplete. In this namespace, your roles do not allow listing:
      {limited.map(({ noun }) => `${noun}s`).join(", ")}.
    </p>
  {/if}
  <Load query={credentials}>
    {#snippet children({ tokens, more })}
      <Table
        label="Other credentials"
        columns={["Name", "API", "Namespace", "Policies and roles", "Regions", "Expires", "Created", "Actions"]}
        rows={tokens.filter(matches)}
        key={(row) => `${row.api}/${row.namespace}/${idOf(row)}`}
      >
        {#snippet cells(row)}
          <td class="title">
            <strong><Name value={row.name} /></strong>
            {#if row.accessor}
              <p class="muted"><span class="visually-hidden">Accessor</span> <code>{row.accessor}</code></p>
            {/if}
            <Description text={row.description} />
          </td>
          <td>{otherApis[row.api].title}</td>
          <td><Name value={row.namespace} /></td>
          <td>
            <div class="row">
              {#each new Set(row.policies) as policy (policy)}<Badge><Name value={policy} /></Badge>{/each}
            </div>
          </td>
          <td class="nowrap">{session.user?.region}</td>
          <td><Time value={row.expires} absent="Never" /></td>
          <td>
            <Time value={row.created} />
            {#if row.creator}<p class="muted">by <Name value={row.creator} /></p>{/if}
          </td>
          <td class="actions">
            {#if mayRevoke(row)}
              <button class="small" aria-label="Revoke {row.name}" onclick={() => revoke(row)}>Revoke</button>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty
            title={filter ? "No credential matches the filter" : "There are no such credentials that you may list"}
          />
        {/snippet}
      </Table>
      {#if more}
        <p class="note">
          The tenant has more credentials, which the filter does not cover yet.
          <button class="small" onclick={() => pages++}>Read 5,000 more</button>
        </p>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  .title {
    min-width: 180px;
  }
  td p {
    font-size: 13px;
  }
  .row {
    gap: 4px;
  }
</style>
