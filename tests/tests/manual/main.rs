//! The manual and the pages around it are true, and can be read on GitHub.
//!
//! - `page` reads the Markdown.
//! - `links`: each link has its target, and the tables of contents have each page.
//! - `blocks`: each block of code is compiled, parsed or run.
//! - `facts`: the names and numbers in the text are those of the code.

mod blocks;
mod facts;
mod links;
mod page;
