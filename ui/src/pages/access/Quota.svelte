<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, ApiError, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetTenantQuotaResponse, QuotaUsage, TenantQuota } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Field from "../../components/Field.svelte";
  import Load from "../../components/Load.svelte";
  import Table from "../../components/Table.svelte";
  import { scope } from "../../shell/router.svelte";
  import { amount, limits, limitText, parseLimit, type Limit } from "./limits";

  const { tenant } = scope;
  const path = `/tenants/${segment(tenant)}/quota`;

  // No access check expresses the permission to read a quota, so the first denial hides it.
  let denied = $state(false);
  const quota = query(() => (denied ? undefined : api.get<GetTenantQuotaResponse>(path)), {
    on: ["tenant"],
    poll: 3000,
  });
  $effect(() => {
    if (quota.error?.kind === "denied") denied = true;
  });

  let draft = $state<Record<string, string>>({});

  function edit(current?: TenantQuota): void {
    const before = (id: Limit): number => Number(current?.[id]?.limit ?? 0);
    draft = Object.fromEntries(limits.map(({ id }) => [id, limitText(id, before(id))]));
    // Only changed limits are sent, so that another administrator's change to the others is kept.
    const changes = () =>
      limits
        .map((limit) => ({ ...limit, value: parseLimit(limit.id, draft[limit.id]) }))
        .filter(({ id, value }) => value !== before(id));
    const flag = (id: Limit, value?: number): string[] => [
      `--max-${id}`,
      value === undefined ? draft[id] : limitText(id, value) || "unlimited",
    ];
    void act({
      title: `Change the quota of ${tenant}`,
      text: "An empty field means no limit. A limit below the usage deletes nothing, but the usage cannot grow.",
      confirm: "Save",
      form,
      command: () =>
        cli(
          "tenant",
          "quota",
          tenant,
          changes().flatMap(({ id, value }) => flag(id, value)),
        ),
      async run() {
        const wrong = changes().find(({ value }) => value === undefined);
        if (wrong) {
          const message = wrong.id === "bytes" ? "must be a size such as 500kB or 64MiB" : "must be a whole number";
          throw new ApiError({ kind: "invalid", field: wrong.title, message, hint: "leave it empty for no limit" });
        }
        if (!changes().length)
          throw new ApiError({ kind: "invalid", message: "no limit has changed", hint: "change a limit, or cancel" });
        return api.post(path, Object.fromEntries(changes().map(({ id, value }) => [`max_${id}`, value])));
      },
      done: "The quota was changed.",
    });
  }

  const share = (usage: QuotaUsage): number => Number(usage.used) / Number(usage.limit);
  const tone = (part: number): string => (part > 1 ? "bad" : part >= 0.8 ? "warning" : "info");
</script>

{#snippet form()}
  <div class="grid fields">
    {#each limits as { id, title, hint } (id)}
      <Field label={title} {hint}><input placeholder="No limit" autocomplete="off" bind:value={draft[id]} /></Field>
    {/each}
  </div>
{/snippet}

{#snippet meter(part: number)}
  <div class="usage">
    <span class="bar {tone(part)}" aria-hidden="true"><span style:width="{Math.min(100, part * 100)}%"></span></span>
    {#if part > 1}
      <Badge tone="bad">over limit</Badge>
    {:else if part === 1}
      <Badge tone="warning">at limit</Badge>
    {:else}
      <small class="muted number">{Math.floor(part * 100)}%</small>
    {/if}
  </div>
{/snippet}

{#if !denied}
  <Card title="Quota of {tenant}" flush>
    {#snippet actions()}
      {#if quota.data && may("admin", "tenant", tenant)}
        <button onclick={() => edit(quota.data?.quota)}>Edit quota</button>
      {/if}
    {/snippet}
    <Load query={quota}>
      {#snippet children(response)}
        <Table label="Quota" columns={["Resource", ">Used", ">Limit"]} rows={limits} key={({ id }) => id}>
          {#snippet cells({ id, title })}
            {const usage = $derived(response.quota?.[id])}
            {const limited = $derived(Number(usage?.limit) > 0 ? usage : undefined)}
            <td>
              {title}
              {#if usage?.per_node}<small class="muted">per node</small>{/if}
              {#if limited}{@render meter(share(limited))}{/if}
            </td>
            <td class="number">{amount(id, usage?.used ?? "0")}</td>
            <td class={["number", { muted: !limited }]}>{limited ? amount(id, limited.limit) : "No limit"}</td>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
{/if}

<style>
  .fields {
    --column: 220px;
  }
  .usage {
    display: grid;
    grid-template-columns: minmax(40px, 220px) max-content;
    align-items: center;
    gap: 8px;
  }
  .bar {
    height: 6px;
    overflow: hidden;
    border-radius: 3px;
    background: var(--neutral-soft);
  }
  .bar span {
    display: block;
    height: 100%;
    background: var(--tone);
  }
</style>
