<!-- Two table cells: the state of a certificate, and when it expires. -->
<script lang="ts">
  import Badge from "../../components/Badge.svelte";
  import Time from "../../components/Time.svelte";
  import Message from "../../components/Message.svelte";

  /** `problem` is the reason why a replacement is not in use. */
  let { expires = "", soon, problem = "" }: { expires?: string; soon: boolean; problem?: string } = $props();
</script>

<td>
  {#if Date.parse(expires) <= Date.now()}
    <Badge tone="bad">expired</Badge>
  {:else}
    <Badge tone={soon ? "warning" : "good"}>{soon ? "expires soon" : "valid"}</Badge>
  {/if}
  {#if problem}
    <Badge tone="bad">replacement rejected</Badge>
    <div><small class="muted"><Message text={problem} /></small></div>
  {/if}
</td>
<td class="nowrap">{expires.slice(0, 10)} <span class="muted">(<Time value={expires} />)</span></td>
