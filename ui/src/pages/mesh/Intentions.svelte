<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { listOf } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { HTTPRule, Intention } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { enumText } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, route, scope, setParams } from "../../shell/router.svelte";

  const intentions = query(() => listOf("intention", { ...scope }), { on: ["intention"] });

  const tones: Record<string, Tone> = { allow: "good", deny: "bad", audit: "warning" };
  const filter = $derived(route.param("q").trim().toLowerCase());
  const matches = ({ name, source, destination }: Intention): boolean =>
    `${name} ${source} ${destination}`.includes(filter);

  const ruleText = ({ methods, prefix, path, regex, headers, header_patterns }: HTTPRule): string =>
    [
      methods.join(", "),
      path || (prefix && `under ${prefix}`) || (regex && `matching ${regex}`),
      ...Object.keys({ ...headers, ...header_patterns }).map((name) => `with ${name}`),
    ]
      .filter(Boolean)
      .join(" ");
</script>

<Card title="Intentions" description="The most specific source decides, and deny wins a tie." flush>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter intentions"
      placeholder="Name or service"
      bind:value={() => route.param("q"), (q) => setParams({ q })}
    />
    {#if maySome("list", "mesh")}<a class="button" href={href(["resources", "mesh"])}>Mesh policies</a>{/if}
    {#if maySome("create", "intention")}
      <a class="button primary" href={href(["resources", "intention"], { new: true })}>New intention</a>
    {/if}
  {/snippet}
  <Limited kind="intention" />
  <StaleCopies kind="intention" rows={intentions.data?.map(({ name, origin }) => ({ name, source: origin }))} />
  <Load query={intentions}>
    {#snippet children(all)}
      <Table
        label="Intentions"
        columns={["Name", "Source", "Destination", "Action", "Applies to", "Home"]}
        rows={all.filter(matches)}
        key={({ name }) => name}
      >
        {#snippet cells(intention)}
          {const action = $derived(enumText(intention.action, "INTENTION_ACTION_"))}
          <td>
            <a href={href(["resources", "intention", intention.name])}><Name value={intention.name} /></a>
            {#if intention.description}<p class="muted"><Name value={intention.description} /></p>{/if}
          </td>
          <td><Name value={intention.source} /></td>
          <td><Name value={intention.destination} /></td>
          <td><Badge tone={tones[action]}>{action}</Badge></td>
          <td>
            {#each intention.http as rule, index (index)}<p><Name value={ruleText(rule)} /></p>{:else}All calls{/each}
          </td>
          <td class="nowrap">{intention.origin?.region}</td>
        {/snippet}
        {#snippet empty()}
          {#if all.length}
            <Empty title="No intention matches the filter">Change or clear the filter.</Empty>
          {:else if !may("list", "intention")}
            <Empty title="There are no intentions that you may list" />
          {:else}
            <Empty title="This namespace has no intentions">
              Calls within the tenant are allowed, unless a mesh policy denies them by default.
            </Empty>
          {/if}
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
