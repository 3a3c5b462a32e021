/* Linked into the portable binary. Even a static glibc loads the modules that the host's nsswitch.conf
 * names, such as mdns4_minimal or systemd. They bring a second glibc of another version into the process,
 * which can crash it. So names are looked up only by the two services that are built in. */
#include <nss.h>

#if !__GLIBC_PREREQ(2, 34)
#error "the portable binary needs glibc 2.34 or later, which has the services 'files' and 'dns' built in"
#endif

__attribute__((constructor)) static void use_built_in_services(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("services", "files");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
}
