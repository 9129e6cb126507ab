import { NativeSelect, type NativeSelectProps } from '@mantine/core'
import { useSession } from '../api.ts'

/** The users of a development network, under the MSP IDs by which blocks, policies and contracts know their organizations. */
export function UserSelect(props: NativeSelectProps) {
  const groups = Map.groupBy(useSession().data!.users, ({ mspId }) => mspId)
  // A closed list shows no group, and two organizations may have users of the same name.
  const data = [...groups].map(([group, users]) => ({
    group,
    items: users.map(({ id, name }) => ({ value: id, label: `${group}/${name}` })),
  }))
  return <NativeSelect {...props} data={data} />
}
