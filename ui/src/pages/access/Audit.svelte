<script lang="ts">
  import { query } from "../../api/query.svelte";
  import type { AuditEntry } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import Empty from "../../components/Empty.svelte";
  import { count } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, route, withParams } from "../../shell/router.svelte";
  import { entryId, filterNames, listCommand, localTime, outcomeOf, pageReader, selectedScope, tones } from "./audit";
  import AuditDetails from "./AuditDetails.svelte";
  import AuditFilters from "./AuditFilters.svelte";
  import AuditVerify from "./AuditVerify.svelte";
  import { auditScopes } from "./permissions";

  const within = $derived(selectedScope());
  const read = pageReader();
  const log = query(() => (route.has("entry") ? undefined : read(within)), { poll: 1000 });
  const filtered = $derived(filterNames.some(route.has));
  const command = $derived(listCommand(within));
  const namesShown = 3;
  let verifications = $state(0);

  const where = ({ tenant, namespace }: AuditEntry): string =>
    !tenant || tenant === "*" ? "Whole region" : [tenant, namespace].filter(Boolean).join("/");
</script>

{#snippet what({ verb, kind, names, method, dropped }: AuditEntry)}
  {#if Number(dropped)}
    {count(dropped, "call")} not recorded individually
  {:else}
    <span class="nowrap"><strong>{verb}</strong> {kind}</span>
    {#each names.slice(0, namesShown) as name, index (index)}{index ? ", " : ""}<code>
        <Name value={name} />
      </code>{/each}
    {#if names.length > namesShown}<span class="muted">and {names.length - namesShown} more</span>{/if}
    {#if !names.length || verb === "admin"}<span class="muted">
        <Name value={method.split("/").pop() ?? ""} />
      </span>{/if}
  {/if}
{/snippet}

{#if route.has("entry")}
  <AuditDetails id={route.param("entry")} />
{:else}
  {#if verifications}{#key verifications}<AuditVerify />{/key}{/if}
  <Card
    title="Audit log"
    description="Changes, logins and denied calls on all nodes, newest first. Times are in your time zone."
    flush
  >
    {#snippet actions()}
      {#if filtered}<a class="button quiet" href={href(["access"], { tab: "audit" })}>Clear filters</a>{/if}
      {#if auditScopes().includes("region")}<button onclick={() => verifications++}>Verify the log</button>{/if}
    {/snippet}
    <AuditFilters />
    <Load query={log}>
      {#snippet children({ entries, warnings, next })}
        {#each warnings as { node, message }, index (index)}
          <p class="note warning">Node <Name value={node} /> <Name value={message} /></p>
        {/each}
        <Table label="Audit entries" columns={["Time", "Who", "What", "Where", "Outcome"]} rows={entries} key={entryId}>
          {#snippet cells(entry)}
            {const outcome = $derived(outcomeOf(entry))}
            <td class="nowrap">
              <a href={withParams({ entry: entryId(entry) })}>
                <time datetime={entry.time}>{localTime(entry.time)}</time>
              </a>
            </td>
            <td>
              {#if entry.actor}<Name value={entry.actor} />{:else}<span class="muted">Not signed in</span>{/if}
            </td>
            <td class="what">{@render what(entry)}</td>
            <td><Name value={where(entry)} /></td>
            <td><Badge tone={tones[outcome]}>{outcome}</Badge></td>
          {/snippet}
          {#snippet empty()}
            {#if next}
              <Empty title="No entries match in this part of the log">Continue with the older entries.</Empty>
            {:else if filtered}
              <Empty title="No entries match">
                Names must match exactly, unless they end in *. Remove a filter, or select a longer time.
              </Empty>
            {:else}
              <Empty title="There are no entries">Every change and every denied call appears here.</Empty>
            {/if}
          {/snippet}
        </Table>
        {#if next || route.has("page")}
          <nav class="row" aria-label="Pages">
            {#if route.has("page")}<a
                class="button small"
                href={withParams({ page: "" })}
                onclick={() => scrollTo(0, 0)}
              >
                Newest entries
              </a>{/if}
            {#if next}<a class="button small" href={withParams({ page: next })} onclick={() => scrollTo(0, 0)}>
                Older entries
              </a>{/if}
          </nav>
        {/if}
      {/snippet}
    </Load>
  </Card>
  {#if command}<Command text={command} />{/if}
{/if}

<style>
  nav {
    justify-content: flex-end;
    padding: 10px 16px;
    border-top: 1px solid var(--border);
  }
  time {
    font-variant-numeric: tabular-nums;
    font-weight: 400;
  }
  .what {
    min-width: 220px;
  }
  .what :global(bdi) {
    vertical-align: baseline;
  }
</style>
