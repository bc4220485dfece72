//! Reads a backup through `quorate export`, and checks the accounts in it.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize as _;
use serde_json::Value;

use super::account::{ACCOUNTS, Books, Transfer};
use super::command;

/// The accounts of one backup, in the order of their numbers.
#[derive(Debug, PartialEq)]
pub(super) struct Export {
    pub(super) books: Vec<Books>,
    unsent: Vec<Transfer>,
    /// The keys that are no accounts.
    pub(super) vouchers: BTreeSet<String>,
}

impl Export {
    /// Checks that each account appears once, and is of one moment (B1, B2).
    pub(super) async fn of(file: &Path) -> Self {
        let (mut accounts, mut vouchers) = (vec![Vec::new(); ACCOUNTS], BTreeSet::new());
        for line in command::read("export", file).await.lines() {
            let line: Value = serde_json::from_str(line).unwrap();
            let number = match line["key"].as_str().unwrap() {
                "" => 0,
                key if key.starts_with('v') => {
                    vouchers.insert(key.to_owned());
                    continue;
                }
                key => key.parse().unwrap(),
            };
            accounts[number].push(line);
        }
        let unsent = accounts
            .iter()
            .flatten()
            .filter(|it| it.get("unsent").is_some());
        Self {
            books: (0..)
                .zip(&accounts)
                .map(|(number, lines)| books_of(number, lines))
                .collect(),
            unsent: unsent
                .map(|it| Transfer::deserialize(&it["arguments"]["transfer"]).unwrap())
                .collect(),
            vouchers,
        }
    }

    /// Returns the unsent messages that their receivers have not applied.
    pub(super) fn under_way(&self) -> impl Iterator<Item = &Transfer> {
        self.unsent
            .iter()
            .filter(|it| it.place > self.books[usize::from(it.to)].received[usize::from(it.from)])
    }

    /// Returns the cents that each account has when all messages have arrived.
    pub(super) fn final_cents(&self) -> Vec<i32> {
        let mut cents: Vec<_> = self.books.iter().map(|it| it.cents).collect();
        for transfer in self.under_way() {
            cents[usize::from(transfer.to)] += transfer.cents;
        }
        cents
    }

    /// Returns whether some keyed account has so many notes that they need rows.
    pub(super) fn has_rows(&self) -> bool {
        (self.books[1..].iter()).any(|it| it.notes.iter().flatten().count() > 2)
    }

    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }
}

fn books_of(number: u8, lines: &[Value]) -> Books {
    let states: Vec<_> = lines.iter().filter_map(|it| it.get("state")).collect();
    assert_eq!(states.len(), 1, "the account {number} must appear once");
    let table = |name: &'static str| lines.iter().filter(move |it| it["table"] == name);
    let differs = format!("the tables of the account {number} differ from its state");
    let books = match states[0] {
        Value::Null => &table("rescued").next().expect(&differs)["value"],
        state => state,
    };
    let books = Books::deserialize(books).expect(&differs);
    assert!(
        books.number == number && books.were_saved(),
        "the account {number} has never saved {books:?}"
    );
    let stamp = |it: &Value| it["value"].as_str()?.trim().parse::<u32>().ok();
    let notes: Vec<_> = table("notes")
        .map(|it| (it["entry"].as_u64().unwrap(), stamp(it)))
        .collect();
    let expected: Vec<_> = (0..)
        .zip(books.notes)
        .filter(|(_, it)| it.is_some())
        .collect();
    assert_eq!(notes, expected, "{differs}");
    books
}
