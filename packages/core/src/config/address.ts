export { formatAddress, isWildcardAddress, parseAddress } from '../model/address.ts'
