// `@heddle/contract/reference`: the typed client without the code that runs a contract, for a page in a browser.

export { contractReference } from './client/client.ts'
