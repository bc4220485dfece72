// The site has only the files of `docs`. Links to other files of the repository lead to GitHub.
for (const link of document.querySelectorAll("main a[href]")) {
  const target = link.getAttribute("href");
  const outside = `${path_to_root}../`;
  if (target.startsWith(outside)) {
    // mdbook has replaced the extension of each Markdown file.
    const path = target.slice(outside.length).replace(/\.html(?=#|$)/, ".md");
    link.href = `https://github.com/quorate/quorate/blob/main/${path}`;
  }
}
