<script lang="ts">
  import { connection } from "../../api/changes.svelte";
  import type { Query } from "../../api/query.svelte";
  import type { DiagnoseResponse } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { count, sentence } from "../../components/format";
  import Icon from "../../components/Icon.svelte";
  import Load from "../../components/Load.svelte";
  import { route, setParams } from "../../shell/router.svelte";
  import Message from "../../components/Message.svelte";
  import type { Finding } from "./findings";

  interface Props {
    doctor: Query<DiagnoseResponse>;
    /** The problems that the rest of the page shows, and whether it is still reading. */
    others: Finding[];
    loading: boolean;
    /** Sentences about what has been checked. */
    limits: string[];
  }
  let { doctor, others, loading, limits }: Props = $props();

  /** From the most to the least urgent. */
  const results: Record<string, { text: string; tone: Tone }> = {
    failed: { text: "failed", tone: "bad" },
    warning: { text: "warning", tone: "warning" },
    info: { text: "fine in dev", tone: "info" },
    skipped: { text: "skipped", tone: "neutral" },
    ok: { text: "passed", tone: "good" },
  };
  const all = $derived(route.param("checks") === "all");
  const findings = (...wanted: string[]): Finding[] =>
    wanted.flatMap((result) => [...others, ...(doctor.data?.findings ?? [])].filter((one) => one.result === result));
  const checks = (result: string): string[] =>
    findings(result)
      .map(({ check }) => check)
      .filter((check, i, names) => names.indexOf(check) === i);
  const problems = $derived(findings("failed", "warning"));
  const outdated = $derived(!!doctor.error || connection.state === "lost");
  const shown = $derived(all ? findings(...Object.keys(results)) : problems);
</script>

<Card title="Problems" description="From doctor, links and traffic." flush>
  {#snippet actions()}
    <button class="small" onclick={() => setParams({ checks: all ? "" : "all" })}>
      Show {all ? "problems only" : "all checks"}
    </button>
  {/snippet}
  <Load query={doctor}>
    {#snippet children(report)}
      {#if outdated}
        <p class="note warning">These results are out of date, because the checks cannot be repeated.</p>
      {/if}
      {#if shown.length}
        <ul aria-label="Findings">
          {#each shown as { check, result, detail, advice, link }, i (i)}
            <li>
              <div class="row">
                <strong>{sentence(`${check} `)}</strong><Badge tone={results[result].tone}>
                  {results[result].text}
                </Badge>
              </div>
              <p><Message text={detail} /></p>
              {#if advice}<p class="muted"><Message text={advice} /></p>{/if}
              {#if link}<p><a href={link.href}>{link.text}</a></p>{/if}
            </li>
          {/each}
        </ul>
      {:else if outdated}
        <div class="clear muted">The current state is unknown.</div>
      {:else if loading || doctor.late}
        <div class="clear muted" role="status" aria-busy="true">Checking the regions and services…</div>
      {:else}
        <div class="clear">
          <span class="mark"><Icon path="M5 13l4.5 4.5L19 7" size={24} /></span>
          <strong>No problems found</strong>
          <p class="muted">{count(checks("ok").length, "check")} passed on {count(report.members.length, "member")}.</p>
          {#each limits as text (text)}<small class="muted">{text}</small>{/each}
        </div>
      {/if}
      {#if !all}
        <dl class="facts">
          {#each ["info", "skipped"].filter((result) => checks(result).length) as result (result)}
            <dt><Badge tone={results[result].tone}>{results[result].text}</Badge></dt>
            <dd class="muted">{checks(result).join(", ")}</dd>
          {/each}
        </dl>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }
  li {
    display: grid;
    gap: 2px;
    padding: 12px 16px;
  }
  li + li,
  dl:has(dt) {
    border-top: 1px solid var(--border);
  }
  li .row {
    justify-content: space-between;
  }
  li .muted,
  dl {
    font-size: 13px;
  }
  dl:has(dt) {
    gap: 6px 12px;
    padding: 12px 16px;
  }
  .clear {
    display: grid;
    place-content: center;
    justify-items: center;
    gap: 2px;
    min-height: 224px;
    padding: 16px;
    text-align: center;
  }
  .mark {
    display: grid;
    place-items: center;
    width: 48px;
    height: 48px;
    margin-bottom: 8px;
    border-radius: 50%;
    background: var(--good-soft);
    color: var(--good);
  }
</style>
