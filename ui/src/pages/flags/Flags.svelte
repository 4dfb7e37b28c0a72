<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { request } from "../../api/http";
  import { listOf, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { EvaluateFlagsResponse, Flag, FlagEvaluation } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Table from "../../components/Table.svelte";
  import Overrides from "../../editor/Overrides.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, route, scope, setParams } from "../../shell/router.svelte";
  import FlagCells from "./FlagCells.svelte";
  import { parseContext } from "./rules";

  const flags = query(() => listOf("flag", { ...scope }), { on: ["flag"] });

  const filter = $derived(route.param("q"));
  const matches = ({ name, description }: Flag): boolean =>
    `${name} ${description}`.toLowerCase().includes(filter.trim().toLowerCase());

  // The context can contain personal data, so it is not kept in the URL.
  let contextText = $state("");
  const context = $derived(parseContext(contextText));

  async function evaluate(body: object): Promise<Map<string, FlagEvaluation>> {
    const { evaluations } = await request<EvaluateFlagsResponse>("POST", "/flag-evaluation", {
      body,
      repeatable: true,
    });
    return new Map(evaluations.map((evaluation) => [evaluation.name, evaluation]));
  }
  const results = query(
    () => context && evaluate({ ...scope, context, read: { consistency: "CONSISTENCY_LINEARIZABLE" } }),
    { on: ["flag", "override"] },
  );

  const create = $derived(href(["resources", "flag"], { new: true }));
</script>

<Page title="Feature flags" description="Switch features without a deployment. Open a flag for its rules and history.">
  {#snippet actions()}
    {#if maySome("create", "flag")}<a class="button primary" href={create}>New flag</a>{/if}
  {/snippet}
  <div class="row">
    <input
      type="search"
      aria-label="Filter flags"
      placeholder="Filter flags"
      value={filter}
      oninput={(event) => setParams({ q: event.currentTarget.value })}
    />
    <input
      class="mono context"
      aria-label="Context to evaluate"
      placeholder={'Try a context: {"targetingKey": "user-1", "country": "DE"}'}
      spellcheck="false"
      bind:value={contextText}
    />
  </div>
  {#if contextText.trim() && !context}<p class="note warning" role="status">The context must be a JSON object.</p>{/if}
  {#if context && results.error}<ErrorNote error={results.error} />{/if}
  <Limited kind="flag" />
  <StaleCopies kind="flag" rows={flags.data} />
  <Overrides kind="flag" />
  <Load query={flags}>
    {#snippet children(all)}
      <Card flush>
        <Table
          label="Feature flags"
          columns={["Flag", "Default variant", "Rules", ...(context ? ["Result"] : [])]}
          rows={all.filter(matches)}
          key={(flag) => flag.name}
        >
          {#snippet cells(flag)}
            <FlagCells {flag} />
            {#if context}
              {const result = $derived(results.data?.get(flag.name))}
              <td>
                {#if result}<Name value={result.error || result.variant} />
                  <Badge>{result.rule || result.reason}</Badge>{/if}
              </td>
            {/if}
          {/snippet}
          {#snippet empty()}
            <Empty title={all.length ? "No flag matches the filter" : noneTitle("flag", "flags")}>
              {#if all.length}
                Change or clear the filter.
              {:else if maySome("create", "flag")}
                <a href={create}>Start from an example</a>, or run <code>supercluster flag set NAME on</code>.
              {:else}
                Select another tenant or namespace.
              {/if}
            </Empty>
          {/snippet}
        </Table>
      </Card>
    {/snippet}
  </Load>
</Page>

<style>
  .context {
    flex: 1 1 320px;
  }
</style>
