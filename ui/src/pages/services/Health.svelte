<script lang="ts">
  import Badge from "../../components/Badge.svelte";
  import { ageText, oldCopies, type Copy } from "../../editor/stale.svelte";
  import { labels, type State } from "./health";

  /** `copies` are what the state is derived from. Only a current state is shown in green. */
  let { value, copies }: { value: State; copies?: (Copy | undefined)[] } = $props();

  const old = $derived(oldCopies(copies).at(0));

  const tones = { passing: "good", warning: "warning", critical: "bad", empty: "neutral" } as const;
</script>

<Badge tone={old && value === "passing" ? "neutral" : tones[value]}>
  {labels[value]}{old ? `, ${ageText(old)}` : ""}
</Badge>
