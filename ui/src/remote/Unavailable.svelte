<script lang="ts">
  import { addressOf } from "../api/servers.svelte";
  import { session } from "../api/session.svelte";
  import Card from "../components/Card.svelte";
  import Empty from "../components/Empty.svelte";
  import Name from "../components/Name.svelte";
  import Page from "../components/Page.svelte";

  let { title, region }: { title: string; region: string } = $props();
</script>

<Page {title}>
  <Card flush>
    <Empty title="This page is not available for another region">
      From {session.user?.region}, you can read only the services and the federated records of <Name value={region} />.
      Switch back, or use that region's own UI.
      {#if !addressOf(region)}Its address is not known here; the server setting <code>ui.regions</code> adds it.{/if}
    </Empty>
  </Card>
</Page>
