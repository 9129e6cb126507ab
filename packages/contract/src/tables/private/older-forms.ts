import { canonicalJson, parseJson } from '../../values/json.ts'
import { type Fields, jsonOf, versionOf } from '../../values/versions.ts'
import { storedJson } from '../record-json.ts'
import type { Records } from '../records.ts'

/** Returns the JSON with which earlier versions of a table may have stored a record: as it is, or without the fields that upgrades add. */
export async function olderForms(records: Records, record: Fields): Promise<string[]> {
  const forms: string[] = []
  for (let version = 1; version < versionOf(records.definition); version++) {
    const older = { ...record }
    for (const field of Object.keys(record)) {
      const upgraded = await records.tryDecode(parseJson(jsonOf({ ...older, [field]: undefined }, version)))
      if (upgraded !== undefined && canonicalJson(upgraded) === canonicalJson(record)) delete older[field]
    }
    forms.push(storedJson(jsonOf(record, version)), storedJson(jsonOf(older, version)))
  }
  return forms
}
