<!-- The button and the form that register an instance, of one service or of any. -->
<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api, ApiError, listAll, segment } from "../../api/http";
  import type { Instance, ListInstancesResponse } from "../../api/types";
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

  /** Reads the instance of this region that has an ID. */
  async function registered(service: string, id: string): Promise<Instance | undefined> {
    const params = { ...scope, id, "read.consistency": "CONSISTENCY_LINEARIZABLE" };
    const local = ({ header, instances }: ListInstancesResponse) =>
      instances.filter((i) => i.region === header?.region);
    try {
      return (await listAll(`/services/${segment(service)}/instances`, params, local)).find(
        (instance) => instance.id === id,
      );
    } catch (error) {
      if (ApiError.from(error).kind !== "not-found") throw error;
    }
  }

  /** Returns the fields that a registration keeps. It ends a drain, and the server keeps the maintenance check. */
  function kept(stored: Instance): object {
    const reported = [
      "draining",
      "drain_until",
      "handover",
      "origin",
      "health",
      "check_status",
      "region",
      "meta",
      "source",
    ];
    const checks = stored.checks.filter(({ type }) => type !== "CHECK_TYPE_MAINTENANCE");
    return Object.fromEntries(Object.entries({ ...stored, checks }).filter(([field]) => !reported.includes(field)));
  }

  async function run(): Promise<unknown> {
    const { service, id, zone, check } = draft;
    const [path, port] = [hasPath ? draft.path : undefined, Number(draft.port)];
    const checks = check ? [{ id: check, type: `CHECK_TYPE_${check.toUpperCase()}`, path, ttl }] : [];
    const entered = Object.entries({ id, zone, tags, checks }).filter(([, value]) => value.length);
    const instance = { ...scope, service, address, port, ...Object.fromEntries(entered) };
    const host = address.toLowerCase().replaceAll(":", "-").replace(/^-+/, "");
    const stored = await registered(service, id || `${host}-${port}`);
    return api.post("/instances", { instance: { ...(stored && kept(stored)), ...instance } });
  }

  function open(): void {
    draft = blank();
    void act({
      title: service ? `Register an instance of ${service}` : "Register an instance",
      text: "If this region has an instance with that ID, only the fields that you enter change.",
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
