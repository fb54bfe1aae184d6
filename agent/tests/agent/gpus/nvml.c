// A stand-in for the library of NVIDIA's driver, as `agent/tests/agent/gpus.rs` needs it. The file FAKE_CARDS has a line for
// each card: its place, its id, its mebibytes, its state, and its model. States: ok, lost, denied, hangs, crashes, sick,
// which needs a reset, linked with all others of this state, or divided, which shows two parts of the card.
// Memory: worn has no spare rows, flipped has an error and an old driver, and healed has an error that needs no reset.
// A card of 0 mebibytes has unified memory, like a GB10. The state mismatch fails as after an upgrade of the driver.
// The file load-ID in the working directory has the percent and the used mebibytes of a card. MIG instances tell no load.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { OK = 0, NOT_SUPPORTED = 3, NO_PERMISSION = 4, NOT_FOUND = 6, DRIVER_NOT_LOADED = 9, GPU_LOST = 15, MISMATCH = 18 };

typedef struct card {
  char place[32], id[64], state[16], model[64];
  unsigned long long mebibytes;
} card;
typedef struct { char old[16]; unsigned domain, bus, device, id, subsystem; char place[32]; } pci;
typedef struct { unsigned id, scope; long long time, latency; int type, answer; unsigned long long value; } field;
typedef struct { unsigned version; unsigned long long total, reserved, free, used; } memory;
typedef struct { unsigned percent; unsigned long long mebibytes; } load;

static card cards[16], parts[2];
static unsigned count;

int nvmlInit_v2(void) {
  puts("a library may print something");
  const char *path = getenv("FAKE_CARDS");
  FILE *file = fopen(path ? path : "cards", "r"); // an agent gives its probe no such variable
  if (!file) return DRIVER_NOT_LOADED;
  for (card *c = cards; count < 16 && fscanf(file, "%31s %63s %llu %15s %63[^\n]", c->place, c->id, &c->mebibytes,
                                             c->state, c->model) == 5; c++)
    count++;
  fclose(file);
  return strcmp(cards->state, "mismatch") ? OK : MISMATCH;
}
int nvmlShutdown(void) { return OK; }
int nvmlSystemGetDriverVersion(char *text, unsigned length) { snprintf(text, length, "580.95"); return OK; }
int nvmlDeviceGetCount_v2(unsigned *number) { *number = count; return OK; }
int nvmlDeviceGetHandleByIndex_v2(unsigned index, card **device) {
  *device = &cards[index];
  if (!strcmp(cards[index].state, "hangs")) sleep(600);
  if (!strcmp(cards[index].state, "crashes")) abort();
  if (!strcmp(cards[index].state, "denied")) return NO_PERMISSION;
  return strcmp(cards[index].state, "lost") ? OK : GPU_LOST;
}
int nvmlDeviceGetUUID(card *c, char *text, unsigned length) { snprintf(text, length, "%s", c->id); return OK; }
int nvmlDeviceGetName(card *c, char *text, unsigned length) { snprintf(text, length, "%s", c->model); return OK; }
int nvmlDeviceGetPciInfo_v3(card *c, pci *info) { memset(info, 0, sizeof *info); strcpy(info->place, c->place); return OK; }
static load load_of(card *c) {
  load found = { 3, 0 };
  char path[80];
  snprintf(path, sizeof path, "load-%s", c->id);
  FILE *file = fopen(path, "r");
  if (!file) return found;
  if (fscanf(file, "%u %llu", &found.percent, &found.mebibytes) != 2) found.mebibytes = 0;
  fclose(file);
  return found;
}
int nvmlDeviceGetMemoryInfo_v2(card *c, memory *info) {
  info->total = c->mebibytes << 20;
  info->used = load_of(c).mebibytes << 20;
  return c->mebibytes ? OK : NOT_SUPPORTED;
}
int nvmlDeviceGetUtilizationRates(card *c, unsigned rates[2]) {
  rates[0] = load_of(c).percent;
  rates[1] = 50;
  return strcmp(c->state, "divided") ? OK : NOT_SUPPORTED;
}
int nvmlDeviceGetP2PStatus(card *c, card *other, int what, int *status) {
  *status = what == 2 && !strcmp(c->state, "linked") && !strcmp(other->state, "linked") ? 0 : 5;
  return OK;
}
int nvmlDeviceGetFieldValues(card *c, int number, field *fields) {
  for (int i = 0; i < number; i++) {
    unsigned id = fields[i].id;
    int flipped = !strcmp(c->state, "flipped");
    fields[i].answer = (id == 230 && !flipped) || id == 145 || id == 4 ? OK : NOT_SUPPORTED;
    fields[i].type = 1;
    fields[i].value = id == 4 ? flipped || !strcmp(c->state, "healed") : !strcmp(c->state, id == 230 ? "sick" : "worn");
  }
  return OK;
}
int nvmlDeviceGetMigMode(card *c, unsigned *now, unsigned *next) {
  *now = *next = !strcmp(c->state, "divided");
  return *now ? OK : NOT_SUPPORTED;
}
int nvmlDeviceGetMaxMigDeviceCount(card *c, unsigned *number) { (void)c; *number = 7; return OK; }
int nvmlDeviceGetMigDeviceHandleByIndex(card *c, unsigned index, card **part) {
  if (index > 1) return NOT_FOUND;
  parts[index] = *c;
  snprintf(parts[index].id, sizeof parts->id, "MIG-%u", index);
  parts[index].mebibytes /= 2;
  *part = &parts[index];
  return OK;
}
