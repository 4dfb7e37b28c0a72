<script lang="ts">
  import Badge from "../../components/Badge.svelte";
  import { labels, type State } from "./health";

  let { value }: { value: State } = $props();

  const tones = { passing: "good", warning: "warning", critical: "bad", empty: "neutral" } as const;
</script>

<Badge tone={tones[value]}>{labels[value]}</Badge>
