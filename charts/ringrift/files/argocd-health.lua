-- The health of a Job, Gauntlet, Tournament, Training or Optimization for Argo CD.
local status = obj.status or {}
local by_state = { Complete = "Healthy", Failed = "Degraded", Suspended = "Suspended" }
local health = by_state[status.state] or "Progressing"
for _, condition in ipairs(status.conditions or {}) do
  if condition.type == "Stalled" and condition.status == "True" then
    health = "Degraded"
  end
end
return { status = health, message = status.message or "the controller has not seen it yet" }
