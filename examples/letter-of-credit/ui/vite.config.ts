import { defineConfig } from 'vite'

export default defineConfig({
  build: { outDir: '../dist/ui', emptyOutDir: true, reportCompressedSize: false, chunkSizeWarningLimit: 1000 },
})
