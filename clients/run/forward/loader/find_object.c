/* SPDX-License-Identifier: MIT */
/*
 * _dl_find_object() for glibc 2.34, which lacks it. Both libraries and GCC's unwinder bind
 * to this hidden definition, so that they load there. Later versions get their own.
 */
#include <dlfcn.h>
#include <link.h>
#include <stdatomic.h>

typedef int (*find_object_function)(void *address, struct dl_find_object *found);

/* dladdr1() also searches the symbol table, which makes this much slower than glibc's. */
static int find_object_by_dladdr(void *address, struct dl_find_object *found)
{
    struct link_map *map;
    Dl_info info;

    if (!dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP)) return -1;
    char *start = info.dli_fbase;
    const ElfW(Ehdr) *header = info.dli_fbase;
    const ElfW(Phdr) *segments = (const void *)(start + header->e_phoff);
    ElfW(Addr) start_vaddr = (ElfW(Addr))start - map->l_addr;

    *found = (struct dl_find_object){.dlfo_map_start = start, .dlfo_link_map = map};
    for (int i = 0; i < header->e_phnum; i++) {
        char *segment = start + (segments[i].p_vaddr - start_vaddr);

        if (segments[i].p_type == PT_GNU_EH_FRAME) found->dlfo_eh_frame = segment;
        if (segments[i].p_type == PT_LOAD)
            found->dlfo_map_end = segment + segments[i].p_memsz;
    }
    return 0;
}

static int find_object(void *address, struct dl_find_object *found)
{
    static _Atomic find_object_function chosen;
    find_object_function function = atomic_load(&chosen);

    if (!function) {
        function =
            __extension__(find_object_function) dlsym(RTLD_DEFAULT, "_dl_find_object");
        if (!function) function = find_object_by_dladdr;
        atomic_store(&chosen, function);
    }
    return function(address, found);
}

__attribute__((visibility("hidden"), alias("find_object"))) int
_dl_find_object(void *address, struct dl_find_object *found);
