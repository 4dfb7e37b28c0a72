import { svelte } from "@sveltejs/vite-plugin-svelte";
import { defineConfig } from "vite";

// `npm run dev` forwards API requests to `supercluster dev`, which accepts only its own origin.
const server = process.env.SUPERCLUSTER_HTTP ?? "http://127.0.0.1:8500";
const forward = { target: server, changeOrigin: true, headers: { Origin: server } };

export default defineConfig({
  base: "/ui/",
  // The default hash depends on the file's path, and dist must be the same in every checkout.
  plugins: [svelte({ configFile: false, compilerOptions: { cssHash: ({ hash, css }) => `s-${hash(css)}` } })],
  resolve: { preserveSymlinks: true },
  build: {
    license: { fileName: "licenses.md" },
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
  },
  server: { proxy: { "/api": forward, "/ui/config.json": forward } },
});
