// Computes on one GPU and checks the result. It needs only glibc and the driver, which compiles the kernel itself.
//
// usage: ringrift-gpu-test cuda|hip NUMBER
// On success it prints the UUID of a CUDA device. Otherwise it prints the cause to standard error and exits with 1, or
// with 2 if ROCm is not installed.
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BLOCKS = 1024, THREADS = 256, WORDS = BLOCKS * THREADS, PATTERN = 0x5a3c96e1, NO_ROCM = 2 };

// words[i] = i * i + 1
static const char KERNEL[] =
    ".version 6.0\n"
    ".target sm_30\n"
    ".address_size 64\n"
    ".visible .entry squares(.param .u64 words) {\n"
    "  .reg .u32 block, threads, thread, index, value;\n"
    "  .reg .u64 address;\n"
    "  mov.u32 block, %ctaid.x;\n"
    "  mov.u32 threads, %ntid.x;\n"
    "  mov.u32 thread, %tid.x;\n"
    "  mad.lo.u32 index, block, threads, thread;\n"
    "  mad.lo.u32 value, index, index, 1;\n"
    "  ld.param.u64 address, [words];\n"
    "  cvta.to.global.u64 address, address;\n"
    "  mad.wide.u32 address, index, 4, address;\n"
    "  st.global.u32 [address], value;\n"
    "  ret;\n"
    "}\n";

static void *library;
static uint32_t words[WORDS];

#define FAIL(...) (fprintf(stderr, __VA_ARGS__), exit(EXIT_FAILURE))
// Calls a function of the library that has these parameter types, and exits if it fails.
#define CALL(name, types, ...) check(#name, ((int(*) types)symbol(#name))(__VA_ARGS__))

static void *symbol(const char *name) {
  void *found = dlsym(library, name);
  if (!found) FAIL("the driver has no %s\n", name);
  return found;
}

static void check(const char *call, int code) {
  if (code == 0) return;
  int (*of_cuda)(int, const char **) = dlsym(library, "cuGetErrorName");
  const char *(*of_hip)(int) = dlsym(library, "hipGetErrorName");
  const char *name = of_hip ? of_hip(code) : NULL;
  if (of_cuda) of_cuda(code, &name);
  FAIL("%s failed with %s (%d)\n", call, name ? name : "an error", code);
}

static void expect(uint32_t index, uint32_t right) {
  if (words[index] != right) FAIL("wrong result: word %u is %u instead of %u\n", index, words[index], right);
}

static int test_cuda(int number) {
  library = dlopen("libcuda.so.1", RTLD_NOW);
  if (!library) FAIL("cannot load the driver: %s\n", dlerror());
  int device;
  unsigned char uuid[16];
  uint64_t memory;
  void *context, *module, *kernel, *arguments[] = {&memory};
  CALL(cuInit, (unsigned), 0);
  CALL(cuDeviceGet, (int *, int), &device, number);
  CALL(cuDeviceGetUuid, (void *, int), uuid, device);
  CALL(cuDevicePrimaryCtxRetain, (void **, int), &context, device);
  CALL(cuCtxSetCurrent, (void *), context);
  CALL(cuMemAlloc_v2, (uint64_t *, size_t), &memory, sizeof words);
  CALL(cuModuleLoadData, (void **, const void *), &module, KERNEL);
  CALL(cuModuleGetFunction, (void **, void *, const char *), &kernel, module, "squares");
  CALL(cuLaunchKernel,
       (void *, unsigned, unsigned, unsigned, unsigned, unsigned, unsigned, unsigned, void *, void **, void **),
       kernel, BLOCKS, 1, 1, THREADS, 1, 1, 0, NULL, arguments, NULL);
  // The copy waits for the kernel, and returns its error.
  CALL(cuMemcpyDtoH_v2, (void *, uint64_t, size_t), words, memory, sizeof words);
  for (uint32_t i = 0; i < WORDS; i++) expect(i, i * i + 1);
  printf("\nGPU-");
  for (int i = 0; i < 16; i++) printf("%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", uuid[i]);
  return EXIT_SUCCESS;
}

// AMD has no code that runs on all its chips, so this uses the runtime's own kernel for filling memory.
static int test_hip(int number) {
  const char *names[] = {"libamdhip64.so", "libamdhip64.so.7", "libamdhip64.so.6", "libamdhip64.so.5",
                         "/opt/rocm/lib/libamdhip64.so"};
  for (size_t i = 0; !library && i < sizeof names / sizeof *names; i++) library = dlopen(names[i], RTLD_NOW);
  if (!library) {
    if (open("/dev/kfd", O_RDWR) < 0) FAIL("cannot open /dev/kfd: %m\n");
    fputs("the driver opens, but computing needs ROCm's libamdhip64.so\n", stderr);
    return NO_ROCM;
  }
  void *memory;
  CALL(hipSetDevice, (int), number);
  CALL(hipMalloc, (void **, size_t), &memory, sizeof words);
  CALL(hipMemsetD32, (void *, int, size_t), memory, PATTERN, WORDS);
  CALL(hipMemcpyDtoH, (void *, void *, size_t), words, memory, sizeof words);
  for (uint32_t i = 0; i < WORDS; i++) expect(i, PATTERN);
  return EXIT_SUCCESS;
}

int main(int count, char **arguments) {
  if (count != 3) FAIL("usage: ringrift-gpu-test cuda|hip NUMBER\n");
  int number = atoi(arguments[2]);
  return strcmp(arguments[1], "hip") == 0 ? test_hip(number) : test_cuda(number);
}
