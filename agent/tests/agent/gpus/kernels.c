// A stand-in for the part of CUDA's driver API that `crates/embedded/gpu_test.c` uses. It has four cards, whose UUIDs end in
// their numbers in PCI order. Card 3 is the fastest, so CUDA counts from it by default. It also computes wrongly.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { OK = 0, NO_DEVICE = 100, INVALID_DEVICE = 101, INVALID_CONTEXT = 201, NOT_FOUND = 500 };

static int visible[4], count, *current;

int cuInit(unsigned flags) {
  const char *list = getenv("CUDA_VISIBLE_DEVICES"), *order = getenv("CUDA_DEVICE_ORDER");
  int is_pci_order = order && !strcmp(order, "PCI_BUS_ID");
  for (char *entry = strtok(strdup(list ? list : "0,1,2,3"), ","); entry && count < 4; entry = strtok(NULL, ",")) {
    if (*entry < '0' || *entry > '3') break;
    visible[count++] = is_pci_order ? atoi(entry) : (atoi(entry) + 3) % 4;
  }
  return count && !flags ? OK : NO_DEVICE;
}
int cuDeviceGet(int *device, int number) { *device = number; return number < count ? OK : INVALID_DEVICE; }
int cuDeviceGetUuid(char *uuid, int device) { memset(uuid, 0, 16); uuid[15] = visible[device]; return OK; }
int cuDevicePrimaryCtxRetain(int **context, int device) { *context = &visible[device]; return OK; }
int cuCtxSetCurrent(int *context) { current = context; return OK; }
int cuMemAlloc_v2(void **memory, size_t bytes) { *memory = calloc(1, bytes); return current ? OK : INVALID_CONTEXT; }
int cuModuleLoadData(const char **module, const char *text) { *module = text; return current ? OK : INVALID_CONTEXT; }
int cuModuleGetFunction(char **kernel, char *module, char *name) { return (*kernel = strstr(module, name)) ? OK : NOT_FOUND; }
int cuLaunchKernel(void *kernel, unsigned grid_x, unsigned grid_y, unsigned grid_z, unsigned block_x, unsigned block_y,
                   unsigned block_z, unsigned shared_bytes, void *stream, void **arguments, void **extra) {
  uint32_t *words = *(uint32_t **)arguments[0];
  for (uint32_t i = 0; i < grid_x * block_x; i++) words[i] = i * i + 1;
  if (*current == 3) words[7] ^= 1;
  return OK;
}
int cuMemcpyDtoH_v2(void *host, void *memory, size_t bytes) { memcpy(host, memory, bytes); return OK; }
