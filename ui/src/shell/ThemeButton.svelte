<script lang="ts">
  import { MediaQuery } from "svelte/reactivity";
  import Icon from "../components/Icon.svelte";

  const key = "supercluster.theme";
  const sun =
    "M12 8a4 4 0 100 8 4 4 0 000-8M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5L19 19M5 19l1.5-1.5M17.5 6.5L19 5";
  const moon = "M20 14.5A8.5 8.5 0 019.5 4 8.5 8.5 0 1020 14.5z";

  const system = new MediaQuery("prefers-color-scheme: dark");
  let chosen = $state(localStorage.getItem(key) ?? "");
  const dark = $derived(chosen ? chosen === "dark" : system.current);
  const label = $derived(dark ? "Use the light theme" : "Use the dark theme");

  $effect(() => {
    document.documentElement.style.colorScheme = chosen;
    localStorage.setItem(key, chosen);
  });

  // Choosing the system's theme goes back to following the system.
  function toggle(): void {
    chosen = dark !== system.current ? "" : dark ? "light" : "dark";
  }
</script>

<button class="quiet icon" aria-label={label} title={label} onclick={toggle}>
  <Icon path={dark ? sun : moon} size={18} />
</button>
