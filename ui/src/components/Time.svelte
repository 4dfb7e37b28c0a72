<script lang="ts" module>
  let now = $state(Date.now());
  setInterval(() => (now = Date.now()), 1000);
</script>

<script lang="ts">
  import { relative } from "./format";

  /** `value` is an RFC 3339 timestamp, and `absent` is shown without one. */
  let { value, absent = "–" }: { value?: string; absent?: string } = $props();
</script>

{#if value}
  <time class="nowrap" datetime={value} title={value}>{relative(Date.parse(value) - now)}</time>
{:else}
  <span class="muted">{absent}</span>
{/if}
