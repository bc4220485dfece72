// Runs a client of the shop behind a proxy whose node dies after it has handled each of the first
// requests: `node --import ./proxy.js CLIENT`. The answers are those of nginx.

const [fetchDirectly, statuses] = [globalThis.fetch, [502, 504, 500, 408]];

globalThis.fetch = async (...request) => {
  const [answer, status] = [await fetchDirectly(...request), statuses.shift()];
  const page = `<html><head><title>${status}</title></head></html>`;
  return status ? new Response(page, { status, headers: { "Content-Type": "text/html" } }) : answer;
};
