//! A program that uses every public item of `quorate` and of `quorate_regions` that the release
//! 0.1.3 has added.
//!
//! Most functions here are only compiled: one for each type, with its traits, fields, variants and
//! methods. Never change this program: it stands for the programs of users.

mod actors;
mod annotations;
mod commands;
mod config;
mod effects;
mod indexes;
mod testing;
