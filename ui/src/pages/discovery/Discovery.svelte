<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { allowedOnly, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ListDiscoveryStatusResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import { href, scope } from "../../shell/router.svelte";
  import Provider from "./Provider.svelte";

  const status = query(
    async () => api.get<ListDiscoveryStatusResponse>("/discovery-status", await allowedOnly("discovery", { ...scope })),
    {
      on: ["discovery"],
      poll: 1000,
    },
  );
  const create = $derived(href(["resources", "discovery"], { new: true }));
</script>

<Page title="Discovery" description="Providers that import instances from other registries into this namespace.">
  {#snippet actions()}
    {#if maySome("create", "discovery")}<a class="button primary" href={create}>New provider</a>{/if}
  {/snippet}
  <Limited kind="discovery" />
  <Load query={status}>
    {#snippet children({ providers })}
      {#each providers as provider (provider.name)}
        <Provider {provider} />
      {:else}
        <Card flush>
          <Empty title={noneTitle("discovery", "providers")}>
            {#if maySome("create", "discovery")}
              <a href={create}>Start from an example</a> to follow Kubernetes, Consul, etcd or DNS.
            {:else}
              Select another tenant or namespace.
            {/if}
          </Empty>
        </Card>
      {/each}
    {/snippet}
  </Load>
</Page>
