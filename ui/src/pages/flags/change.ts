// The changes that the page can make to a flag.
import { api } from "../../api/http";
import type { Flag } from "../../api/types";
import { act } from "../../components/action.svelte";
import { cli, scopeFlags } from "../../components/cli";

/** Writes a flag with some fields changed. It fails if the flag has changed since it was read. */
function put({ meta, source, ...flag }: Flag, changed: Partial<Flag>): Promise<unknown> {
  const expect_revision = source?.revision ?? meta?.modify_revision;
  return api.put("/resources", { resource: { flag: { ...flag, ...changed } }, expect_revision });
}

export function setDefault(flag: Flag, variant: string): Promise<boolean> {
  const audience = flag.rules.length && !flag.disabled ? "Contexts that match no rule receive" : "Everyone receives";
  return act({
    title: `Set ${flag.name} to ${variant}?`,
    text: `${audience} the value ${JSON.stringify(flag.variants[variant])}.`,
    confirm: "Set",
    command: () => cli("flag", "set", scopeFlags(flag), variant.startsWith("-") && "--", flag.name, variant),
    run: () => put(flag, { default_variant: variant }),
    done: `Set ${flag.name} to ${variant}.`,
  });
}

export function toggleRules(flag: Flag): Promise<boolean> {
  const verb = flag.disabled ? "Enable" : "Disable";
  return act({
    title: `${verb} the rules of ${flag.name}?`,
    text: flag.disabled
      ? "The first rule that matches a context selects its variant."
      : `Everyone receives the variant ${flag.default_variant}. The rules are kept.`,
    confirm: verb,
    command: () => cli("flag", "set", scopeFlags(flag), flag.name, `--${verb.toLowerCase()}`),
    run: () => put(flag, { disabled: !flag.disabled }),
    done: `${verb}d the rules of ${flag.name}.`,
  });
}
