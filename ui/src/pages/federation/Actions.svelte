<!-- The states that need an operator, each with the command to run next. -->
<script lang="ts">
  import type { FederationProblem } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import { visible } from "../../components/format";
  import Message from "../../components/Message.svelte";

  let { problems }: { problems: FederationProblem[] } = $props();
</script>

<Card title="Needs an operator" description="These states last until you act." flush>
  <ul aria-label="Federation problems">
    {#each problems as { code, summary, command }, i (i)}
      <li>
        <p><Badge tone="warning">{code}</Badge> <Message text={summary} /></p>
        {#if command}<Command text={visible(command)} label="next command" />{/if}
      </li>
    {/each}
  </ul>
</Card>

<style>
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }
  li {
    display: grid;
    gap: 8px;
    padding: 12px 16px;
  }
  li + li {
    border-top: 1px solid var(--border);
  }
</style>
