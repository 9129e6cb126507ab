// Finds types that the public API accepts or returns but does not export.
import { basename, relative } from 'node:path'
import ts from 'typescript'

/**
 * @param {{ root: string, program: ts.Program, entryPoints: string[], checked: string[] }} where
 *   `entryPoints` export types; the exports of `checked` must not refer to any others
 * @returns {string[]} one line for each missing type
 */
export function unpublishedTypes({ root, program, entryPoints, checked }) {
  const checker = program.getTypeChecker()
  const own = (symbol) => {
    const file = symbol?.declarations?.[0]?.getSourceFile().fileName
    return file?.startsWith(`${root}/packages/`) && !file.includes('/node_modules/') ? file : undefined
  }
  const original = (symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol)
  const exportsOf = (file) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))
  const published = new Set(entryPoints.flatMap(exportsOf).map(original))
  const missing = new Map()

  const look = (node, by) => {
    const isPrivate =
      ts.canHaveModifiers(node) && ts.getModifiers(node)?.some(({ kind }) => kind === ts.SyntaxKind.PrivateKeyword)
    if (isPrivate || ts.isPrivateIdentifier(node.name ?? node) || ts.isBlock(node)) return
    if (ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal')) return
    const name = ts.isTypeReferenceNode(node) ? node.typeName : undefined
    const found = name && checker.getSymbolAtLocation(name)
    const type = found && original(found)
    const file = own(type)
    if (file !== undefined && !published.has(type) && !(type.flags & ts.SymbolFlags.TypeParameter))
      missing.set(type, `${type.name} (${relative(root, file)}) is not exported; ${by} needs it`)
    // Skip the initializer of a declaration with an explicit type, and `satisfies` clauses: neither is part of the API.
    ts.forEachChild(node, (child) => {
      if (child !== node.initializer || !(node.type !== undefined || ts.isSatisfiesExpression(child))) look(child, by)
    })
  }
  for (const symbol of checked.flatMap(exportsOf).map(original))
    for (const declaration of symbol.declarations ?? [])
      if (own(symbol) !== undefined)
        look(declaration, ts.isSourceFile(declaration) ? basename(declaration.fileName) : symbol.name)
  return [...missing.values()].sort()
}
