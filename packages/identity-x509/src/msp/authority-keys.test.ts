import { describe, expect, it } from 'vitest'
import { membershipOf, serialized } from '../../test/support/identity/msp.fixture.ts'

// Generated with openssl: a CA, and a P-256 member certificate that it issued. The expected results were confirmed with
// Fabric 3.
const RSA = {
  root: `-----BEGIN CERTIFICATE-----
MIIC6TCCAdGgAwIBAgIUf0Wy+9h8pRpUv/KdnG73hFSoP2gwDQYJKoZIhvcNAQEL
BQAwDjEMMAoGA1UEAwwDcnNhMB4XDTI2MTIyMTAzMTkxOVoXDTM2MTIxODAzMTkx
OVowDjEMMAoGA1UEAwwDcnNhMIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKC
AQEAvTyL6I3qG39RL7kiA1ZhtIULVt8YWk8MV2ZDMr0GUme+RofyRVMJ0V97IFWe
upgL44nbjp8j5sJrPHMTcCUOTANxdh7skN04jXFZd4Dg02hO+BUd8z+eiIMTE+ZC
uPqhKg4z46aXj83N4RFL7OVB8ndn8Nztb3x/pxqiJvnG8jqmF+DKzIU0WkNXXOKc
atuaqdrrZyhg5A4htY+eitEEVOeCVLTNUDL04Uw1pTjStizSUV79LcwLCYOB+dAX
bJD7UoA5FOayhHIhXxtYvN/oMPY9+lD3U6AAGwDpDULtFf1vTcPRLki4acPrS5hG
JPGpL0sc7JNTrrSidKgzqsjB5wIDAQABoz8wPTAPBgNVHRMBAf8EBTADAQH/MB0G
A1UdDgQWBBRYHC9DCjc/Ti/cbcyeUiA77Efc0jALBgNVHQ8EBAMCAQYwDQYJKoZI
hvcNAQELBQADggEBALykqHGP0aPNlO7G7eV6L/7/f0E9BZX2beZnLewLkmYA4rt4
eFDMfjL3vU+twTGvzoAPdExv+aX1U8NSR4rXpUME5p6LUS0XuufHf8fQ3YXxbtmO
DKusbJeKLBNFHEB151rcMcZzFlrOEk+VIcoQzqmNERa62diQefJiYsbabGARtoA5
0FpYPLKkyqakEc1b9jQuDfG6/oU2H+AcxtU6fH8ZrbHh96SVTfov0nISjbPxA517
MS/cUI57kJmjB4f1cVqH2nLNR2W5POS96KkH7xp0SHP2PpMvTg8jmGsgxigvj35h
qAFSIsk6fRS0UioeB03SnR/7JnpEGnqehdERiZ4=
-----END CERTIFICATE-----
`,
  certificate: `-----BEGIN CERTIFICATE-----
MIICSTCCATGgAwIBAgIUKnMiPkFpwfkJxAsDNHgH74VZw74wDQYJKoZIhvcNAQEL
BQAwDjEMMAoGA1UEAwwDcnNhMB4XDTI2MTIyMTAzMTkxOVoXDTM2MTIxODAzMTkx
OVowGzENMAsGA1UECwwEcGVlcjEKMAgGA1UEAwwBbTBZMBMGByqGSM49AgEGCCqG
SM49AwEHA0IABIaT/xtF2Azks/W9erJEnmwuI0+yA/GalXVO2ZXVQ4KAqcRUf4Qx
GdeTB7IEOer7bGROJeXGN/+/YvC20gqqhw6jXTBbMAwGA1UdEwEB/wQCMAAwCwYD
VR0PBAQDAgeAMB8GA1UdIwQYMBaAFFgcL0MKNz9OL9xtzJ5SIDvsR9zSMB0GA1Ud
DgQWBBQHaMBvFvd5V/D3B/vN7pRgWMCLhzANBgkqhkiG9w0BAQsFAAOCAQEAA8BA
bk3XYLyPS8uXbN/s8wsF/wy37YqpaKQHkMgv9+yORfSbXqzSG4pKcQs8/ptpveQ9
vvvULrxtzNAxY+4qo3DeS6bsyMT9gZaUtRBLUYTRJ8DiUwWFEnMe/ciidchR/6Zo
y4v1LMueeTOSteu4Sci8fE95e4SbR0g1B4UxjTnYi2vSjuv97HsESr/nm8Of2rYD
WHWL6YEt8pPTvWNrgR/ruob0ufMmtkBe6BgP8JJ0nnswk2/s2/iEfH1Eii3LaRd/
wNGr08+r+W5uFjnkVxF6Pi7YJDq+LeUNA7ZYwTJ8mDKaNgukG0L//u8xHAADXVez
Jg4jeTkCR9quNwb+eg==
-----END CERTIFICATE-----
`,
}
const ED25519 = {
  root: `-----BEGIN CERTIFICATE-----
MIIBGjCBzaADAgECAhQvrnoL5xzIrvdaZ0hpU/gNjvte5zAFBgMrZXAwDTELMAkG
A1UEAwwCZWQwHhcNMjYxMjIxMDMxOTE5WhcNMzYxMjE4MDMxOTE5WjANMQswCQYD
VQQDDAJlZDAqMAUGAytlcAMhAB1lC1+sO+0vQMd6NJrBbar77g1HMMEDwE4BxQq1
QaRioz8wPTAPBgNVHRMBAf8EBTADAQH/MB0GA1UdDgQWBBQlEdjn8eLgi6GlX93X
wCH+rlSCrzALBgNVHQ8EBAMCAQYwBQYDK2VwA0EAI3vz/KDjH4pxDtA9MAhZoihK
HVGlrLTiOYvDmFYaRDry8ZbUPd7vgvJH2qI4VEjN31JoTR6pci61Y3iLrg/9Bw==
-----END CERTIFICATE-----
`,
  certificate: `-----BEGIN CERTIFICATE-----
MIIBdjCCASigAwIBAgIURVWMxhxSZs3HlXgq3uQ7pee3BkYwBQYDK2VwMA0xCzAJ
BgNVBAMMAmVkMB4XDTI2MTIyMTAzMTkxOVoXDTM2MTIxODAzMTkxOVowGzENMAsG
A1UECwwEcGVlcjEKMAgGA1UEAwwBbTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IA
BF21bsEl8SGhURbcDRVjsTgz/77n3pOmyTTqXct8o9aw9UMn/Fy0N8JoA+UzBpin
OwlhpdmzL3HNuKEOcK54fnCjXTBbMAwGA1UdEwEB/wQCMAAwCwYDVR0PBAQDAgeA
MB8GA1UdIwQYMBaAFCUR2Ofx4uCLoaVf3dfAIf6uVIKvMB0GA1UdDgQWBBSAKm6d
rmwQMvvyMbMgVRMuRAMiwjAFBgMrZXADQQCZjoIx3UiALw00E9iv1XRcN4rqb6V7
LIYgPy+IBfMvFM+F82yrrzoE12qkZgGXmUm+jJrUC/vr5+RV0gv7kyIB
-----END CERTIFICATE-----
`,
}
const MAY_NOT_SIGN = {
  root: `-----BEGIN CERTIFICATE-----
MIIBYzCCAQmgAwIBAgIUdZEiCOuA9KTzv2tDI5gb4tWmgVwwCgYIKoZIzj0EAwIw
ETEPMA0GA1UEAwwGbm9zaWduMB4XDTI2MTIyMTAzMTkyMFoXDTM2MTIxODAzMTky
MFowETEPMA0GA1UEAwwGbm9zaWduMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
S5y/ZFBxbBObd4gbAZmYBndmgIHfm7U8iYjHwkzxNnl2j4R69Vgy8w7/8ekJEg7H
+T0G1lCYnQIWyVgX0a82L6M/MD0wDwYDVR0TAQH/BAUwAwEB/zAdBgNVHQ4EFgQU
E5JeGJGiB2XFR8An7M+eHyhhR3MwCwYDVR0PBAQDAgeAMAoGCCqGSM49BAMCA0gA
MEUCIQDvSXSlst2nAI/+MbyS+MpR+zzr09hXstZDZgFOs/heDwIgDRqfWRnISNTh
uWiQFtK5H52E0xxKpbHE5kIzNbBvJ8w=
-----END CERTIFICATE-----
`,
  certificate: `-----BEGIN CERTIFICATE-----
MIIBizCCATGgAwIBAgIUagHOP1LSkHg+HMHv8/XT2C2AB3owCgYIKoZIzj0EAwIw
ETEPMA0GA1UEAwwGbm9zaWduMB4XDTI2MTIyMTAzMTkyMFoXDTM2MTIxODAzMTky
MFowGzENMAsGA1UECwwEcGVlcjEKMAgGA1UEAwwBbTBZMBMGByqGSM49AgEGCCqG
SM49AwEHA0IABF+28074tLZkHoJq8u41iJ5esGDU20QjIFaOY7Ervp6GOt2gbWx0
oB0QxB+/5lqX+JrJEjqC+5koih10Mto2xSSjXTBbMAwGA1UdEwEB/wQCMAAwCwYD
VR0PBAQDAgeAMB8GA1UdIwQYMBaAFBOSXhiRogdlxUfAJ+zPnh8oYUdzMB0GA1Ud
DgQWBBQBqPr++CWKJA/e4oaYWd6A3NZYNDAKBggqhkjOPQQDAgNIADBFAiEAm2ht
9fqKjIQBLmPi+r67G4ZhND8RYgT+PXkQEUAW9ucCIBL+hmgRJK8gaaMdMg9lj5gc
fwgVoOOEin3ruyEUWf0g
-----END CERTIFICATE-----
`,
}

describe('a CA', () => {
  it.each([
    ['RSA', RSA],
    ['Ed25519', ED25519],
  ])('may have a different key type than its members: %s', (_, { root, certificate }) => {
    const membership = membershipOf({ mspId: 'Org1MSP', roots: [root] })
    expect(membership.identity(serialized({ certificate })).organizationalUnits).toEqual(['peer'])
    const damaged = certificate.replace(/....(?=\n-----END)/, 'AAAA')
    expect(() => membership.identity(serialized({ certificate: damaged }))).toThrow()
  })

  it('is rejected if its key usage forbids signing certificates, since every Fabric peer would halt at the block that lists it', () => {
    const definition = { mspId: 'Org1MSP', roots: [MAY_NOT_SIGN.root] }
    expect(() => membershipOf(definition)).toThrow(expect.objectContaining({ code: 'IDENTITY_BAD_MSP_CONFIG' }))
  })
})
