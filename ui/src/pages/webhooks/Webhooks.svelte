<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { allowedOnly, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ListWebhookStatusResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import { href, scope } from "../../shell/router.svelte";
  import Webhook from "./Webhook.svelte";

  const status = query(
    async () => api.get<ListWebhookStatusResponse>("/webhook-status", await allowedOnly("webhook", { ...scope })),
    {
      on: ["webhook"],
      poll: 1000,
    },
  );
  const create = $derived(href(["resources", "webhook"], { new: true }));
</script>

<Page title="Webhooks" description="Endpoints that receive the changes in this namespace as signed events.">
  {#snippet actions()}
    {#if maySome("create", "webhook")}<a class="button primary" href={create}>New webhook</a>{/if}
  {/snippet}
  <Limited kind="webhook" />
  <Load query={status}>
    {#snippet children({ webhooks })}
      {#each webhooks as webhook (webhook.name)}
        <Webhook {webhook} />
      {:else}
        <Card flush>
          <Empty title={noneTitle("webhook", "webhooks")}>
            {#if maySome("create", "webhook")}
              <a href={create}>Start from an example</a> to be told when configuration, routes or health change.
            {:else}
              Select another tenant or namespace.
            {/if}
          </Empty>
        </Card>
      {/each}
    {/snippet}
  </Load>
</Page>
