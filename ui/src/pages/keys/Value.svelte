<!-- Shows a value as JSON, text or hex, whichever it allows. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import { bytes, visible } from "../../components/format";
  import { route, setParams } from "../../shell/router.svelte";
  import { fromBase64, hexDump, indentJson, toText } from "./bytes";

  let { base64 }: { base64: string } = $props();

  const maxCharacters = 100_000;
  const maxDumped = 16 << 10;

  const data = $derived(fromBase64(base64));
  const text = $derived(toText(data));
  const views = $derived(
    [
      { name: "JSON", content: text && indentJson(text) },
      { name: "Text", content: text },
      { name: "Hex", content: hexDump(data.subarray(0, maxDumped)) },
    ].flatMap(({ name, content }) => (content === undefined || (name === "JSON" && !content) ? [] : { name, content })),
  );
  const view = $derived(views.find(({ name }) => name === route.param("view")) ?? views[0]);
  const cut = $derived(view.name === "Hex" ? data.length > maxDumped : view.content.length > maxCharacters);

  function download(): void {
    const href = URL.createObjectURL(new Blob([data], { type: "application/octet-stream" }));
    Object.assign(document.createElement("a"), { href, download: "value.bin" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  }
</script>

<Card title="Value" description={bytes(data.length) + (cut ? ". Only the start is shown: download the rest." : "")}>
  {#snippet actions()}
    <select aria-label="Show as" value={view.name} onchange={(event) => setParams({ view: event.currentTarget.value })}>
      {#each views as { name } (name)}<option>{name}</option>{/each}
    </select>
    <button onclick={download}>Download</button>
  {/snippet}
  {#if data.length}
    <pre data-testid="value">{visible(view.content.slice(0, maxCharacters))}</pre>
  {:else}
    <p class="muted">The value is empty.</p>
  {/if}
</Card>
