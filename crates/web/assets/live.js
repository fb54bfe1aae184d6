// Keeps an open page up to date, and hands a code in the address to the login form. Without this file, people log in by a token and reload by hand.
"use strict";

// The agents make a page anew after the same time.
const PAUSE_MS = 2000;
const byId = (id) => document.getElementById(id);
const isHeld = () => byId("hold")?.getAttribute("aria-pressed") === "true";
const tellLoss = (isLost) => byId("lost")?.toggleAttribute("hidden", !isLost);

async function follow() {
  const hold = byId("hold");
  if (hold) {
    hold.hidden = false;
    hold.onclick = () => hold.setAttribute("aria-pressed", !isHeld());
  }
  while (byId("page").hasAttribute("data-live")) {
    await new Promise((wake) => setTimeout(wake, PAUSE_MS));
    // A change of the page would end the selection of somebody who copies text.
    if (!document.hidden && !isHeld() && getSelection().isCollapsed) {
      await htmx.ajax("GET", location.pathname + location.search, { target: "#page", select: "#page", swap: "outerMorph" });
    }
  }
}

// The part after # reaches no server, and so no log.
function logIn() {
  const given = new URLSearchParams(location.hash.slice(1));
  const form = document.querySelector('form[action$="/ui/login"]');
  if (form && given.has("code")) {
    history.replaceState(null, "", location.pathname);
    form.elements.secret.type = "hidden";
    form.elements.secret.value = given.get("code");
    form.elements.next.value = given.has("run") ? "/ui/runs/" + given.get("run") : "/dashboard";
    form.submit();
  }
}

document.addEventListener("htmx:error", () => tellLoss(true));
document.addEventListener("htmx:response:error", (event) => tellLoss(event.detail.ctx.response.status >= 500));
// A new link differs from the page of an expired one only after the #, so the browser loads nothing.
addEventListener("hashchange", logIn);
logIn();
follow();
