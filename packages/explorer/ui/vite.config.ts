import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { defineConfig, type Plugin } from 'vite'

/** Stores a compressed copy of each asset, so that a peer spends no CPU time on compression. */
const precompress: Plugin = {
  name: 'precompress',
  writeBundle({ dir }) {
    const assets = join(dir!, 'assets')
    for (const name of readdirSync(assets))
      writeFileSync(join(assets, `${name}.gz`), gzipSync(readFileSync(join(assets, name)), { level: 9 }))
  },
}

export default defineConfig({
  plugins: [precompress],
  build: {
    outDir: '../dist/ui',
    emptyOutDir: true,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 1000,
    // The libraries in the bundle require their licenses to accompany them.
    license: { fileName: 'LICENSES.md' },
  },
})
