<!-- Shows the changes of a service in the last hour. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Load from "../../components/Load.svelte";
  import { href, scope } from "../../shell/router.svelte";
  import Events from "./Events.svelte";
  import { clock, followTimeline } from "./timeline";

  let { name }: { name: string } = $props();

  const timeline = followTimeline(() => ({ ...scope, name, since: "1h" }));
</script>

<Card title="Timeline">
  {#snippet actions()}<a href={href(["services", name], { tab: "timeline" })}>Details</a>{/snippet}
  <Load query={timeline}>
    {#snippet children({ events, gaps, since })}
      <div class="stack" style:--height="480px">
        <Events {name} {events} {gaps} />
        <p class="muted">{events.length ? "Changes" : "No changes"} since {clock(since)}.</p>
      </div>
    {/snippet}
  </Load>
</Card>
