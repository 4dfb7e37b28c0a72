<!-- The federated records whose home is another region, under the URLs of three pages. -->
<script lang="ts">
  import { query } from "../api/query.svelte";
  import Load from "../components/Load.svelte";
  import Page from "../components/Page.svelte";
  import { hasHome } from "../editor/homes";
  import { listKinds, pluralTitle } from "../editor/kinds";
  import Kinds from "../pages/resources/Kinds.svelte";
  import List from "../pages/resources/List.svelte";
  import { href, route } from "../shell/router.svelte";
  import RemoteRecord from "./RemoteRecord.svelte";
  import Unavailable from "./Unavailable.svelte";

  let { region }: { region: string } = $props();

  const kinds = query(listKinds);
  const path = $derived({ config: ["config", ...route.rest], flags: ["flag"] }[route.page] ?? route.rest);
  const kind = $derived(kinds.data?.find(({ name }) => name === path[0]));
  const name = $derived(path.slice(1).join("/"));
  const trail = $derived(route.page === "resources" ? [{ title: "Resources", href: href(["resources"]) }] : []);
  const base = $derived(route.page === "config" ? ["config"] : ["resources", path[0]]);
</script>

<Load query={kinds}>
  {#snippet children(all)}
    {#if !path.length}
      <Page title="Resources" description="The kinds of records that regions share.">
        <Kinds kinds={all.filter(hasHome)} />
      </Page>
    {:else if !kind || !hasHome(kind) || route.has("new")}
      <Unavailable title={kind ? pluralTitle(kind) : "Resources"} {region} />
    {:else if name}
      <Page title={name} trail={[...trail, { title: pluralTitle(kind), href: href(base) }]}>
        {#key path.join("/")}<RemoteRecord {kind} {name} {region} />{/key}
      </Page>
    {:else}
      {#key kind}<List {kind} {trail} home={region} link={(name) => href([...base, name])} />{/key}
    {/if}
  {/snippet}
</Load>
