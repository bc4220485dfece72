//! A program that uses every public item of `quorate` and of `quorate_regions` that the second
//! release has added.
//!
//! Most functions here are only compiled: one for each type, with its traits, fields, variants and
//! methods. Never change this program: it stands for the programs of users.

mod actors;
mod annotations;
mod cluster;
mod config;
mod implementations;
mod paths;
mod system;
mod testing;
