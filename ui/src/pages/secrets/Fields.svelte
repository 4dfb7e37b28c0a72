<!-- Lists the fields of the current version, and reveals their values for a limited time. -->
<script lang="ts">
  import { onDestroy } from "svelte";
  import { may } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { session } from "../../api/session.svelte";
  import type { RevealSecretResponse, Secret, SecretValue } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import Empty from "../../components/Empty.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";

  let { secret }: { secret: Secret } = $props();

  const shownFor = 60_000;
  let value = $state.raw<SecretValue>();
  let error = $state.raw<unknown>();
  let timer: ReturnType<typeof setTimeout> | undefined;

  function hide(): void {
    clearTimeout(timer);
    value = undefined;
  }
  onDestroy(hide);
  $effect(() => void (session.needsSignIn && hide()));

  async function reveal(): Promise<void> {
    const { tenant, namespace, name, status } = secret;
    error = undefined;
    try {
      const params = { tenant, namespace, version: status?.version };
      value = (await api.get<RevealSecretResponse>(`/secrets/${segment(name)}`, params)).value;
      timer = setTimeout(hide, shownFor);
    } catch (cause) {
      error = cause;
    }
  }
</script>

<Card
  title="Fields"
  description="Revealing the values is recorded in the audit log. They are hidden after a minute."
  flush
>
  {#snippet actions()}
    {#if may("reveal", "secret", secret.name)}
      <button onclick={value ? hide : reveal}>{value ? "Hide" : "Reveal"}</button>
    {/if}
  {/snippet}
  {#if error}<ErrorNote {error} />{/if}
  <Table label="Fields" columns={["Field", "Value"]} rows={secret.status?.fields ?? []} key={(field) => field}>
    {#snippet cells(field)}
      <td><Name value={field} /></td>
      <td>
        {#if !value}
          <span class="muted">Hidden</span>
        {:else if Object.hasOwn(value.fields, field)}
          {#if value.json_fields.includes(field)}<small class="muted">JSON</small>{/if}
          <Command text={value.fields[field]} label="value" />
        {:else}
          <small class="muted">Binary, in base64</small>
          <Command text={value.binary_fields[field]} label="value" />
        {/if}
      </td>
    {/snippet}
    {#snippet empty()}<Empty title="This version has no fields">Write a new version to add some.</Empty>{/snippet}
  </Table>
</Card>

<style>
  td:first-child {
    width: 30%;
  }
</style>
