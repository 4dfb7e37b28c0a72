// svelte-check and editors read this file. The build settings are in vite.config.ts.
export default {};
