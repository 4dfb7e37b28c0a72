<!-- Shows what a drain does to each service. Those that need attention come first. -->
<script lang="ts">
  import type { DrainedService, DrainReport, ResponseSummary } from "../../api/types";
  import { percent, rate } from "../../charts/format";
  import Badge from "../../components/Badge.svelte";
  import { count, duration } from "../../components/format";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href } from "../../shell/router.svelte";
  import { fitOf, sharesOf, urgency } from "./drain";

  /** With `preview`, the table shows whether the traffic fits, instead of the responses. */
  let { report, preview = false }: { report: DrainReport; preview?: boolean } = $props();

  const zone = $derived(report.drain?.zone ?? "");
  const rows = $derived([...report.services].sort((a, b) => urgency(b) - urgency(a)));
  const measured = $derived(!preview && rows.some((row) => row.responses_during));
  const columns = $derived(
    preview
      ? ["Service", "Callers", "After", "Fits"]
      : ["Service", "Callers", ">Requests", "Before", "After", ...(measured ? [">5xx", ">p50", ">p99"] : [])],
  );

  const change = (row: DrainedService, text: (summary: ResponseSummary) => string): string =>
    [row.responses_before, row.responses_during]
      .map((one) => (one?.responses ? text(one) : "–"))
      .join(" → ")
      .replace("– → –", "–");
</script>

{#snippet shares(row: DrainedService, when: "before" | "after")}
  <td class="nowrap">
    {#each sharesOf(row, when, zone) as value, i (i)}<div><Name {value} /></div>{:else}–{/each}
  </td>
{/snippet}

{#each report.warnings as text, i (i)}<p class="note warning"><Message {text} /></p>{/each}
<Table label="Services of the drain" {columns} {rows} key={(_, index) => index}>
  {#snippet cells(row)}
    {const { tenant, namespace, name } = $derived(row)}
    <td>
      {#if preview}<Name value={name} />{:else}
        <a href={href(["services", name], { tenant, namespace })}><Name value={name} /></a>
      {/if}
      {#if row.errors_rose}<Badge tone="bad">errors rose</Badge>{/if}
      {#if row.kept && !preview}<Badge tone="warning">cannot move</Badge>{/if}
      <div class="muted"><small><Name value="{tenant}/{namespace}" /></small></div>
      {#if row.kept}<small><Message text={row.kept} /></small>{/if}
    </td>
    <td class="nowrap">{row.callers}</td>
    {#if !preview && report.drain?.undrain && !row.rate}
      <!-- Nothing was recorded before it. -->
      <td class="number">–</td>
      <td>–</td>
    {:else if !preview}
      <td class="number">{rate(row.rate)}</td>
      {@render shares(row, "before")}
    {/if}
    {@render shares(row, "after")}
    {#if preview}
      {const { tone, text } = $derived(fitOf(row))}
      <td><Badge {tone}>{text}</Badge></td>
    {:else if measured}
      <td class="number">{change(row, ({ errors, responses }) => percent((100 * errors) / responses))}</td>
      <td class="number">{change(row, ({ p50 }) => duration(p50))}</td>
      <td class="number">{change(row, ({ p99 }) => duration(p99))}</td>
    {/if}
  {/snippet}
  {#snippet empty()}<p class="note">The report has no services, or none that you may read.</p>{/snippet}
</Table>
{#if report.omitted}<p class="note">The report omits {count(report.omitted, "further row")}.</p>{/if}

<style>
  .note {
    margin: 12px;
  }
</style>
