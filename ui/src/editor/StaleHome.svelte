<!-- Warns while the copy from the home of some names is old, even if it contains none of them. -->
<script lang="ts">
  import { may, maySome } from "../api/access.svelte";
  import { query } from "../api/query.svelte";
  import { scope } from "../shell/router.svelte";
  import { readOldHomes } from "./homes";
  import StaleNote from "./StaleNote.svelte";

  /** All kinds have the same homes, so the first that the user may read is used. Without `name`, it covers the list. */
  const props: { kinds: string[]; name?: string } = $props();

  const name = $derived(props.name);
  const kind = $derived(props.kinds.find((kind) => (name ? may("get", kind, name) : maySome("list", kind))));
  const homes = query(() => (kind ? readOldHomes(kind, { ...scope }, name) : undefined), { poll: 5000 });
</script>

<StaleNote copies={homes.data} />
