//! A Markdown page, as far as the tests need it.

use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{
    BrokenLink, CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd,
};

#[derive(Default)]
pub(crate) struct Page {
    /// The path from the root of the repository.
    pub(crate) path: String,
    pub(crate) titles: Vec<String>,
    pub(crate) anchors: Vec<String>,
    /// The targets of links and pictures. A link that only rustdoc resolves has its text as target.
    pub(crate) links: Vec<String>,
    pub(crate) blocks: Vec<Block>,
}

pub(crate) struct Block {
    /// The text after the opening fence.
    pub(crate) kind: String,
    pub(crate) text: String,
}

impl Page {
    pub(crate) fn read(path: &str) -> Self {
        Self::parse(path, &read(path))
    }

    pub(crate) fn parse(path: &str, markdown: &str) -> Self {
        let mut page = Self {
            path: path.to_owned(),
            ..Self::default()
        };
        let unresolved =
            |link: BrokenLink<'_>| Some((link.reference.to_string().into(), "".into()));
        let (mut kind, mut text) = (String::new(), String::new());
        for event in Parser::new_with_broken_link_callback(
            markdown,
            Options::ENABLE_TABLES,
            Some(unresolved),
        ) {
            match event {
                Event::Text(part) | Event::Code(part) => text += &part,
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.to_string());
                }
                Event::Html(html) => {
                    let sources = [" src=\"", " srcset=\""].iter();
                    page.links.extend(sources.filter_map(|it| {
                        Some(html.split_once(it)?.1.split_once('"')?.0.to_owned())
                    }));
                }
                Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(name))) => {
                    (kind, text) = (name.to_string(), String::new());
                }
                Event::Start(Tag::Heading { .. } | Tag::CodeBlock(_)) => text.clear(),
                Event::End(TagEnd::CodeBlock) => page.blocks.push(Block {
                    kind: std::mem::take(&mut kind),
                    text: text.clone(),
                }),
                Event::End(TagEnd::Heading(level)) => {
                    page.anchors.push(anchor(&text));
                    page.titles
                        .extend((level == HeadingLevel::H1).then(|| text.clone()));
                }
                _ => {}
            }
        }
        page
    }
}

/// Returns the anchor that GitHub and mdbook give to a heading.
fn anchor(heading: &str) -> String {
    let words = heading.to_lowercase().replace(' ', "-");
    words.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
}

/// Returns the pages of the manual, and the other pages that users read.
pub(crate) fn pages() -> Vec<Page> {
    let others = [
        "README.md",
        "CHANGELOG.md",
        "benches/README.md",
        "examples/chat/README.md",
        "examples/shop/README.md",
    ];
    let paths = ["docs", ".github", "macros/docs"].into_iter().chain(others);
    paths
        .flat_map(|it| files(it, "md"))
        .map(|it| Page::read(&it))
        .collect()
}

/// Returns the files with this extension at or below a path.
pub(crate) fn files(path: &str, extension: &str) -> Vec<String> {
    let Ok(entries) = fs::read_dir(root().join(path)) else {
        let is_wanted = Path::new(path)
            .extension()
            .is_some_and(|it| it == extension);
        return Vec::from_iter(is_wanted.then(|| path.to_owned()));
    };
    let paths = entries.map(|it| format!("{path}/{}", it.unwrap().file_name().display()));
    paths.flat_map(|it| files(&it, extension)).collect()
}

pub(crate) fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect(path)
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
