export { explorer, explorer as default } from './plugin.ts'
export { type ExplorerOptions, type ExplorerSource, serveExplorer } from './server.ts'
