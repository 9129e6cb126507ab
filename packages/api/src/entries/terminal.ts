// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/terminal`: for programs that print text from a ledger. It loads nothing else of this package.

export { escapeControls } from '../model/escape-controls.ts'
