<!-- Warns while the local copy of another region's resource is old. -->
<script lang="ts">
  import { query } from "../api/query.svelte";
  import { allowed, findKind, targetOf } from "./kinds";
  import { readCopy } from "./read";
  import StaleNote from "./StaleNote.svelte";

  const props: { kind: string; name: string; namespace?: string } = $props();
  // These change only with their values, and not each time that the parent reads its list.
  const { kind, name, namespace } = $derived(props);

  const info = query(() => findKind(kind));
  const target = $derived(info.data && { ...targetOf(info.data, name), ...(namespace && { namespace }) });
  const mayGet = $derived(target ? allowed("get", target) : undefined);
  const copy = query(
    () => (info.data && target && mayGet !== undefined ? readCopy(info.data, target, mayGet) : undefined),
    {
      poll: 2000,
      keep: true,
    },
  );
</script>

<StaleNote copies={[copy.data]} />
