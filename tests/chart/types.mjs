// node types.mjs TOOLS < rendered.yaml: does every object have only fields that its kind knows, of the right type? Custom resources
// included. Each object becomes a typed constant, and the TypeScript compiler is the judge. TOOLS: what tools.sh has made.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";

const tools = resolve(process.argv[2]);
const { parseAllDocuments } = createRequire(join(tools, "installed.json"))("yaml");
const packages = {
  "monitoring.coreos.com": "@kubernetes-models/prometheus-operator/",
  "gateway.networking.k8s.io": "@kubernetes-models/gateway-api/",
  "keda.sh": "@kubernetes-models/keda/",
  "cert-manager.io": "@kubernetes-models/cert-manager/",
};

const objects = parseAllDocuments(await text(process.stdin)).map((d) => d.toJS()).filter(Boolean);
const lines = objects.map((o, i) => {
  const home = packages[o.apiVersion.split("/")[0]] ?? "kubernetes-models/";
  return `import type { I${o.kind} as T${i} } from "${home}${o.apiVersion}/${o.kind}";\n` +
    `export const ${o.kind}_${o.metadata.name.replace(/\W/g, "_")}_${i}: T${i} = ${JSON.stringify(o, null, 1)};`;
});

// Beside node_modules, where the compiler looks for the types.
const folder = mkdtempSync(join(tools, "check-"));
try {
  const file = join(folder, "objects.ts");
  writeFileSync(file, lines.join("\n"));
  const options = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", ""];
  const r = spawnSync(process.execPath, [join(tools, "node_modules/typescript/bin/tsc"), ...options, file], { encoding: "utf8" });
  process.stdout.write(r.stdout);
  console.log(`${objects.length} objects, ${r.status === 0 ? "all good" : "not all good"}`);
  process.exitCode = r.status === 0 && objects.length > 0 ? 0 : 1;
} finally {
  rmSync(folder, { recursive: true });
}
