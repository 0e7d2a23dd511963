import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

const parsesHTML = "/^(innerHTML|outerHTML|insertAdjacentHTML|dangerouslySetInnerHTML)$/";

export default defineConfig(js.configs.recommended, {
  files: ["**/*.ts", "**/*.tsx"],
  extends: [ts.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  rules: {
    eqeqeq: "error",
    "no-restricted-syntax": ["error", { selector: `:matches(Identifier, JSXIdentifier)[name=${parsesHTML}]`, message: "Users' text must stay text." }],
  },
}, {
  files: ["src/**"],
  ignores: ["src/lib/api.ts", "src/lib/transfer.ts"],
  rules: {
    "no-restricted-globals": ["error", ...["fetch", "XMLHttpRequest"].map((name) => ({ name, message: "lib/api.ts shows the hub's warnings." }))],
  },
});
