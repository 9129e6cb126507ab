// The limits of the directory.

/** How many earlier addresses of a node are still tried. */
export const MAX_FORMER_ADDRESSES = 2
