<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { ApiError, request, segment } from "../../api/http";
  import type { TestWebhookResponse, WebhookStatus } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import { count } from "../../components/format";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../shell/router.svelte";

  let { webhook }: { webhook: WebhookStatus } = $props();

  const tones: Record<string, Tone> = { ok: "good", failing: "bad", disabled: "bad", starting: "info" };
  const gap = $derived(webhook.last_gap);
  const mayWrite = $derived(may("put", "webhook", webhook.name));

  /** A receiver can be given 30 s to respond. */
  const testTimeout = 40_000;

  function test(): void {
    const { tenant, namespace, name, url } = webhook;
    void act({
      title: `Test the webhook ${name}`,
      text: `This sends one signed event of type supercluster.test to ${url}`,
      confirm: "Send",
      command: () => cli("webhook", "test", name, scopeFlags({ tenant, namespace })),
      async run() {
        const options = { body: { tenant, namespace }, signal: AbortSignal.timeout(testTimeout) };
        const result = await request<TestWebhookResponse>("POST", `/webhook-test/${segment(name)}`, options);
        if (!result.delivered) throw new ApiError({ kind: "undelivered", message: result.error });
      },
      done: "The receiver accepted the test event.",
    });
  }
</script>

<Card title={webhook.name}>
  {#snippet actions()}
    <Badge tone={tones[webhook.state]}>{webhook.state}</Badge>
    {#if mayWrite}<button class="small" aria-label="Test {webhook.name}" onclick={test}>Test</button>{/if}
    {#if may("get", "webhook", webhook.name)}
      {const verb = $derived(mayWrite ? "Edit" : "View")}
      <a class="button small" aria-label="{verb} {webhook.name}" href={href(["resources", "webhook", webhook.name])}>
        {verb}
      </a>
    {/if}
  {/snippet}
  <div class="stack">
    {#if webhook.failing_since}
      <p class="note bad">
        <Message text={webhook.last_error} />. This began <Time value={webhook.failing_since} />.
        {#if webhook.next_attempt}Retrying after {count(webhook.failures, "failed request")}.{/if}
      </p>
    {/if}
    {#if gap}
      <p class="note warning">
        {#if gap.reason === "restored"}
          The region was restored, which may have undone the changes from revision {gap.first_revision} on.
        {:else}
          Revisions {gap.first_revision} to {gap.last_revision} were compacted before they were delivered.
        {/if}
        {#if gap.reported}
          The receiver was told <Time value={gap.reported} />, and should have read the current state.
        {:else}
          The receiver has not been told yet.
        {/if}
      </p>
    {/if}
    <div class="grid wide">
      <dl class="facts">
        <dt>URL</dt>
        <dd class="mono"><Name value={webhook.url} /></dd>
        <dt>Kinds</dt>
        <dd>{webhook.kinds.join(", ")}</dd>
        <dt>Prefix</dt>
        <dd>
          {#if webhook.prefix}<Name value={webhook.prefix} />{:else}<span class="muted">All names</span>{/if}
        </dd>
      </dl>
      <dl class="facts">
        <dt>Delivered</dt>
        <dd>{count(webhook.delivered, "event")}</dd>
        <dt>Last success</dt>
        <dd><Time value={webhook.last_success} absent="Never" /></dd>
        <dt>Lag</dt>
        <dd>{webhook.lag === "0" ? "Up to date" : count(webhook.lag, "revision")}</dd>
        {#if webhook.last_error && !webhook.failing_since}
          <dt>Last error</dt>
          <dd><Message text={webhook.last_error} />, <Time value={webhook.last_error_time} /></dd>
        {/if}
      </dl>
    </div>
  </div>
</Card>

<style>
  dl {
    grid-template-columns: 96px minmax(0, 1fr);
    align-content: start;
    align-items: baseline;
  }
</style>
