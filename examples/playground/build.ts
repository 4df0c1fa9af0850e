import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundle } from './bundle.ts';

const file = process.argv[2] ?? fileURLToPath(new URL('dist/index.html', import.meta.url));
await bundle(file);
console.log(`open ${pathToFileURL(file)}`);
