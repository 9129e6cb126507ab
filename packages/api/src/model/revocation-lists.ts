/**
 * Returns the CRLs in a file. A CA with too many revocations for one CRL writes several into one PEM text, whereas an MSP reads only the
 * first block of each entry. DER is returned as it is.
 */
export function splitRevocationLists(file: Uint8Array | string): Uint8Array[] {
  const text = Buffer.from(file).toString('latin1')
  return text.split(/(?<=-----END X509 CRL-----\n)(?=-----BEGIN X509 CRL-----)/).map((list) => Buffer.from(list, 'latin1'))
}
