// nfs-client <server> <export> <mount point>: mounts an NFSv3 export through FUSE, with libnfs as the client.
// It acts like a mount with the options hard, sync, noac and nolock. It has the calls that SQLite and a shell need.

// The rig fetches these headers, so the lint does not have them.
#if __has_include(<nfsc/libnfs.h>)
#define FUSE_USE_VERSION 31
#include <fuse3/fuse.h>
#include <nfsc/libnfs.h>
#include <stdio.h>

static struct nfs_context* nfs;

static struct nfsfh* handle_of(const struct fuse_file_info* file) { return (struct nfsfh*)file->fh; }

static void* on_init(struct fuse_conn_info* connection, struct fuse_config* config) {
  config->entry_timeout = 0;
  config->attr_timeout = 0;
  config->direct_io = 1;
  config->hard_remove = 1;
  return NULL;
}

static int on_getattr(const char* path, struct stat* result, struct fuse_file_info* file) {
  struct nfs_stat_64 found;
  const int error = file ? nfs_fstat64(nfs, handle_of(file), &found) : nfs_lstat64(nfs, path, &found);
  if (error) return error;

  *result = (struct stat){.st_mode = found.nfs_mode,
                          .st_nlink = found.nfs_nlink,
                          .st_size = found.nfs_size,
                          .st_blocks = found.nfs_blocks,
                          .st_mtime = found.nfs_mtime};
  return 0;
}

static int on_open(const char* path, struct fuse_file_info* file) {
  return nfs_open(nfs, path, (file->flags & (O_ACCMODE | O_TRUNC)) | O_SYNC, (struct nfsfh**)&file->fh);
}

static int on_create(const char* path, mode_t mode, struct fuse_file_info* file) {
  return nfs_create(nfs, path, (file->flags & O_EXCL) | O_SYNC, mode & 0777, (struct nfsfh**)&file->fh);
}

static int on_read(const char* path, char* bytes, size_t size, off_t offset, struct fuse_file_info* file) {
  return nfs_pread(nfs, handle_of(file), offset, size, bytes);
}

static int on_write(const char* path, const char* bytes, size_t size, off_t offset, struct fuse_file_info* file) {
  return nfs_pwrite(nfs, handle_of(file), offset, size, bytes);
}

static int on_truncate(const char* path, off_t size, struct fuse_file_info* file) {
  return file ? nfs_ftruncate(nfs, handle_of(file), size) : nfs_truncate(nfs, path, size);
}

static int on_release(const char* path, struct fuse_file_info* file) { return nfs_close(nfs, handle_of(file)); }

static int on_unlink(const char* path) { return nfs_unlink(nfs, path); }

static int on_statfs(const char* path, struct statvfs* result) { return nfs_statvfs(nfs, path, result); }

static const struct fuse_operations operations = {.init = on_init,
                                                  .getattr = on_getattr,
                                                  .open = on_open,
                                                  .create = on_create,
                                                  .read = on_read,
                                                  .write = on_write,
                                                  .truncate = on_truncate,
                                                  .release = on_release,
                                                  .unlink = on_unlink,
                                                  .statfs = on_statfs};

int main(int count, char** words) {
  nfs = nfs_init_context();
  // A hard mount waits for its server without a limit.
  nfs_set_timeout(nfs, 0);
  if (nfs_mount(nfs, words[1], words[2]) != 0) {
    fprintf(stderr, "cannot mount %s:%s: %s\n", words[1], words[2], nfs_get_error(nfs));
    return 1;
  }

  // In the foreground, and on one thread, because libnfs has no locks.
  char* arguments[] = {words[0], "-f", "-s", "-o", "allow_other", words[3]};
  return fuse_main(6, arguments, &operations, NULL);
}
#endif
