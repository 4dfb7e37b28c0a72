<!-- The pages of every kind. They are built from the server's table of kinds, and name none. -->
<script lang="ts">
  import { query } from "../../api/query.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import { listKinds, noun, pluralTitle, resourceHref, targetOf } from "../../editor/kinds";
  import Overrides from "../../editor/Overrides.svelte";
  import ResourceView from "../../editor/ResourceView.svelte";
  import { href, navigate, route } from "../../shell/router.svelte";
  import Kinds from "./Kinds.svelte";
  import List from "./List.svelte";

  const kinds = query(listKinds);
  const kind = $derived(kinds.data?.find(({ name }) => name === route.rest[0]));
  const name = $derived(route.rest.slice(1).join("/"));
  const index = $derived({ title: "Resources", href: href(["resources"]) });
</script>

{#if kind && (name || route.has("new"))}
  {const all = $derived(targetOf(kind))}
  {const title = $derived(all.tenant === "*" ? `Region-wide ${kind.plural}` : pluralTitle(kind))}
  <Page title={name || `New ${noun(kind)}`} trail={[index, { title, href: resourceHref(all) }]}>
    {#if name}<Overrides kind={kind.name} {name} />{/if}
    <ResourceView {kind} {name} oncreated={(created) => navigate(resourceHref(created))} />
  </Page>
{:else if kind}
  {#key kind}<List {kind} trail={[index]} />{/key}
{:else}
  <Page title="Resources" description="Every kind of resource, with a YAML editor, history and rollback.">
    <Load query={kinds}>
      {#snippet children(all)}
        {#if route.rest.length}
          <Empty title="This server has no such kind">
            Choose one from the <a href={index.href}>list of kinds</a>.
          </Empty>
        {:else}
          <Kinds kinds={all} />
        {/if}
      {/snippet}
    </Load>
  </Page>
{/if}
