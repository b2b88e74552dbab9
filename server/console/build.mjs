// Makes site/, the files that the server carries, from src/. With --check it only tells whether they are current; with
// --test FILE it makes the program of test/run.ts instead.
//
// It also writes site.sha256, so that `sha256sum --check` at the repository's root tells without Node.js whether site/ is current.
import { createHash } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const BYTES_MAX = 400_000;
const folder = fileURLToPath(new URL(".", import.meta.url));

const test = process.argv.indexOf("--test");
if (test >= 0) {
  await build({
    absWorkingDir: folder,
    entryPoints: ["test/run.ts"],
    outfile: process.argv[test + 1],
    bundle: true,
    platform: "node",
    packages: "external",
    sourcemap: "inline",
  });
  process.exit();
}

// Browsers receive a copy of Preact, so its license travels in the same file.
const preactLicense = await readFile(`${folder}node_modules/preact/LICENSE`, "utf8");

const bundled = await build({
  absWorkingDir: folder,
  entryPoints: [
    { in: "src/main.tsx", out: "console" },
    { in: "src/console.css", out: "console" },
  ],
  outdir: "site",
  bundle: true,
  minify: true,
  write: false,
  format: "iife",
  target: ["chrome105", "firefox110", "safari16"],
  jsx: "automatic",
  jsxImportSource: "preact",
  legalComments: "none",
  banner: { js: `/*! This file contains Preact.\n\n${preactLicense}*/` },
  charset: "utf8",
});
const files = bundled.outputFiles.map((file) => ({ path: file.path, bytes: Buffer.from(file.contents) }));
for (const name of ["index.html", "icon.svg"]) {
  files.push({ path: `${folder}site/${name}`, bytes: await readFile(`${folder}src/${name}`) });
}

const total = files.reduce((sum, file) => sum + file.bytes.length, 0);
if (total > BYTES_MAX) throw new Error(`the console has ${total} bytes, at most ${BYTES_MAX} are allowed`);

const summed = new Map(files.map((file) => [file.path.slice(folder.length), file.bytes]));
const sources = (await readdir(`${folder}src`)).filter((name) => !name.startsWith(".")).map((name) => `src/${name}`);
for (const name of ["build.mjs", "package.json", "package-lock.json", "tsconfig.json", ...sources]) {
  summed.set(name, await readFile(folder + name));
}
const sums = [...summed.keys()]
  .sort()
  .map((name) => `${createHash("sha256").update(summed.get(name)).digest("hex")}  server/console/${name}\n`);
const outputs = [...files, { path: `${folder}site.sha256`, bytes: Buffer.from(sums.join("")) }];

const check = process.argv.includes("--check");
for (const file of outputs) {
  if (!check) {
    await writeFile(file.path, file.bytes);
  } else if (!file.bytes.equals(await readFile(file.path).catch(() => Buffer.alloc(0)))) {
    console.error(`${file.path} is not current: run npm run build in server/console`);
    process.exitCode = 1;
  }
}
console.log(`${files.length} files, ${total} bytes${check ? "" : " written"}`);
