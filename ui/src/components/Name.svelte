<!-- Shows a user's text. It wraps, cannot reorder the text around it, and reveals control characters. -->
<script lang="ts">
  import { visible } from "./format";

  let { value }: { value: string } = $props();
</script>

<bdi>{visible(value)}</bdi>
