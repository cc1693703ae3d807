import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';

/* The packages are installed beside ESLint, not beside this file. */
const require = createRequire(realpathSync(process.argv[1]));
const { browser, node } = require('globals');

export default [
  require('@eslint/js').configs.recommended,
  { files: ['scheduler/dashboard/**/*.js'], languageOptions: { globals: { ...browser, Chart: 'readonly' } } },
  { files: ['**/*.mjs'], languageOptions: { globals: node } },
];
