// @ts-check
/* global Picture, byId, showCaption, unpack */
"use strict";
// Starts a page that has only a picture.

unpack(byId("data").textContent ?? "").then(({ caption, picture }) => {
  showCaption(caption);
  new Picture(byId("cluster")).show(picture);
  document.documentElement.dataset.ready = "";
});
