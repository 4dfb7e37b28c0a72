<!-- The button and the form that register an instance, of one service or of any. -->
<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { act } from "../../components/action.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Field from "../../components/Field.svelte";
  import { scope } from "../../shell/router.svelte";

  let { service = "" }: { service?: string } = $props();

  const blank = () => ({ service, address: "", port: "", id: "", zone: "", tags: "", check: "", path: "/", ttl: 30 });
  let draft = $state(blank());

  const tags = $derived(draft.tags.split(/[\s,]+/).filter(Boolean));
  const hasPath = $derived(draft.check.startsWith("http"));
  const ttl = $derived(draft.check === "ttl" ? `${draft.ttl}s` : undefined);
  const address = $derived(draft.address.trim());

  function command(): string {
    const check = [draft.check, hasPath ? draft.path : ttl].filter(Boolean).join(":");
    const optional = [["--id", draft.id], ["--zone", draft.zone], ...tags.map((t) => ["--tag", t]), ["--check", check]];
    return cli(
      ["service", "register", draft.service || "SERVICE"],
      ["--address", address || "ADDRESS", "--port", draft.port || "PORT"],
      optional.filter(([, value]) => value).flat(),
      scopeFlags(),
    );
  }

  function run(): Promise<unknown> {
    const { service, id, zone, check } = draft;
    const path = hasPath ? draft.path : undefined;
    const checks = check ? [{ id: check, type: `CHECK_TYPE_${check.toUpperCase()}`, path, ttl }] : [];
    const instance = { ...scope, service, id, address, port: Number(draft.port), zone, tags, checks };
    return api.post("/instances", { instance });
  }

  function open(): void {
    draft = blank();
    void act({
      title: service ? `Register an instance of ${service}` : "Register an instance",
      text: "It replaces any instance of the service that has the same ID in this region.",
      confirm: "Register",
      form,
      command,
      run,
      done: "The instance was registered.",
    });
  }
</script>

{#snippet form()}
  {#if !service}
    <Field label="Service" hint="Lowercase letters, digits and hyphens.">
      <input required maxlength="63" bind:value={draft.service} />
    </Field>
  {/if}
  <div class="grid">
    <Field label="Address"><input required placeholder="IP address or host name" bind:value={draft.address} /></Field>
    <Field label="Port"><input required inputmode="numeric" pattern="[1-9][0-9]*" bind:value={draft.port} /></Field>
    <Field label="ID"><input placeholder="ADDRESS-PORT" bind:value={draft.id} /></Field>
    <Field label="Zone"><input placeholder="Optional" bind:value={draft.zone} /></Field>
    <Field label="Tags"><input placeholder="v1, canary" bind:value={draft.tags} /></Field>
    <Field label="Health check">
      <select bind:value={draft.check}>
        <option value="">None</option>
        <option value="http">HTTP</option>
        <option value="https">HTTPS</option>
        <option value="tcp">TCP</option>
        <option value="grpc">gRPC</option>
        <option value="ttl">Heartbeats (TTL)</option>
      </select>
    </Field>
  </div>
  {#if hasPath}
    <Field label="Path"><input required pattern="/(?!/).*" placeholder="/healthz" bind:value={draft.path} /></Field>
  {:else if ttl}
    <Field label="TTL in seconds"><input required type="number" min="1" bind:value={draft.ttl} /></Field>
  {/if}
{/snippet}

{#if service ? may("put", "instance", `${service}/*`) : maySome("put", "instance")}
  <button class="primary" onclick={open}>Register instance</button>
{/if}
