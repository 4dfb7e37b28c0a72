<!-- The button that starts or ends the maintenance of an instance or a catalog node. -->
<script lang="ts">
  import { api } from "../../api/http";
  import type { Instance } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Field from "../../components/Field.svelte";
  import { scope } from "../../shell/router.svelte";
  import { instanceTitle } from "./catalog";
  import { maintenanceOf } from "./health";

  let { instance }: { instance: Instance } = $props();

  let reason = $state("");
  const title = $derived(instanceTitle(instance));

  /** Builds the parts of an action that are the same for starting and ending. */
  function change(enable: boolean) {
    const { service, id } = instance;
    const path = `/services/${encodeURIComponent(service)}/instances/${encodeURIComponent(id)}/maintenance`;
    const flags = (): string[] => [
      enable ? "--enable" : "--disable",
      ...(reason ? ["--reason", reason] : []),
      ...scopeFlags(),
    ];
    reason = "";
    return {
      command: () =>
        cli("service", "maintenance", id.startsWith("-") ? [...flags(), "--", service, id] : [service, id, ...flags()]),
      run: () => api.put(path, { ...scope, enable, reason }),
    };
  }

  function start(): void {
    const effect = instance.consul_node
      ? "All instances on the node become critical and receive"
      : "It becomes critical and receives";
    void act({
      title: `Start maintenance of ${title}?`,
      text: `${effect} no traffic until you end maintenance. Registering it again does not end it.`,
      confirm: "Start maintenance",
      form,
      done: "Maintenance has started.",
      ...change(true),
    });
  }

  function end(): void {
    void act({
      title: `End maintenance of ${title}?`,
      text: "Its checks determine its health again.",
      confirm: "End maintenance",
      done: "Maintenance has ended.",
      ...change(false),
    });
  }
</script>

{#snippet form()}
  <Field label="Reason"><input placeholder="Optional" maxlength="4096" bind:value={reason} /></Field>
{/snippet}

{#if maintenanceOf(instance)}
  <button class="small" aria-label="End maintenance of {title}" onclick={end}>End maintenance</button>
{:else}
  <button class="small" aria-label="Start maintenance of {title}" onclick={start}>Maintenance</button>
{/if}
