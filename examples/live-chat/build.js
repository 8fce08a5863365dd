// Bundles the back end as dist/server.js, and each page with its assets in its own directory.
import { build } from "esbuild";

const common = { absWorkingDir: import.meta.dirname, bundle: true, format: "esm", logLevel: "warning" };

await build({
  ...common,
  entryPoints: ["src/server/main.ts"],
  outfile: "dist/server.js",
  platform: "node",
  packages: "external",
});
for (const page of ["shop", "desk"]) {
  await build({
    ...common,
    entryPoints: ["index.html", "main.tsx", "style.css"].map((file) => `src/${page}/${file}`),
    outdir: `dist/${page}`,
    loader: { ".html": "copy" },
    minify: true,
  });
}
