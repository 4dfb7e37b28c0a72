<!-- Warns while the local copy of another region's resource is old. -->
<script lang="ts">
  import { query } from "../api/query.svelte";
  import type { KindInfo } from "../api/types";
  import { duration, seconds } from "../components/format";
  import { allowed } from "./kinds";
  import { readSource } from "./read";
  import type { Target } from "./types";

  let { kind, target }: { kind: KindInfo; target: Target } = $props();

  /** The age in seconds that a copy does not reach while its home region is reachable. */
  const oldAge = 10;

  const source = query(() => (allowed("get", target) ? readSource(kind, target) : undefined), {
    poll: 2000,
    keep: true,
  });
</script>

{#if source.data && (seconds(source.data.age) ?? Infinity) > oldAge}
  {@const { region, age } = source.data}
  <p class="note warning">
    The copy from {region} is {age ? `${duration(age)} old` : "of unknown age"}. Newer changes in {region} are not shown.
  </p>
{/if}
