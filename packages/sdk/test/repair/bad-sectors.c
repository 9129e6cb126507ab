// Loaded with LD_PRELOAD, this fails every read with EIO that would return the mark of a bad sector. The mark is in the file, so the sector
// stays bad across kills and renames until it is written again, as on a disk. A mapped file shows the mark itself.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

// MARK is given to the compiler.
static int isBad(const void *bytes, ssize_t count) {
  if (count <= 0 || memmem(bytes, count, MARK, sizeof MARK - 1) == NULL) return 0;
  errno = EIO;
  return 1;
}

#define NEXT(name) \
  static __typeof__(name) *next; \
  if (next == NULL) next = dlsym(RTLD_NEXT, #name)

ssize_t read(int fd, void *bytes, size_t length) {
  NEXT(read);
  ssize_t count = next(fd, bytes, length);
  return isBad(bytes, count) ? -1 : count;
}

ssize_t pread(int fd, void *bytes, size_t length, off_t offset) {
  NEXT(pread);
  ssize_t count = next(fd, bytes, length, offset);
  return isBad(bytes, count) ? -1 : count;
}

ssize_t pread64(int fd, void *bytes, size_t length, off64_t offset) {
  NEXT(pread64);
  ssize_t count = next(fd, bytes, length, offset);
  return isBad(bytes, count) ? -1 : count;
}

// LevelDB reads its logs and its manifest with this, and takes a short read for an error unless the file has ended.
size_t fread_unlocked(void *bytes, size_t size, size_t length, FILE *file) {
  NEXT(fread_unlocked);
  size_t count = next(bytes, size, length, file);
  if (!isBad(bytes, count * size)) return count;
  clearerr(file);
  return 0;
}
