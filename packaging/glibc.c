/* Linked into each static program.

   /etc/nsswitch.conf may name libraries of the machine, such as `myhostname`. They belong to another version of glibc,
   and can crash this program. So names come from /etc/hosts, DNS and /etc/passwd alone. */
#include <nss.h>

__attribute__((constructor)) static void load_no_libraries(void) {
  __nss_configure_lookup("hosts", "files dns");
  __nss_configure_lookup("passwd", "files");
}
