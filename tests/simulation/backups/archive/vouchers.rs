//! Vouchers: keys that are saved once and deleted soon after, so that a moment must know deletions.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::SystemTime;

use crate::backups::bank::{Bank, KEYS};
use crate::sweeps::pause;

/// The times of each voucher, by its number.
#[derive(Default)]
pub(super) struct Vouchers(RefCell<Vec<VoucherTimes>>);

/// The start and the confirmation of the save, and those of the deletion.
type VoucherTimes = [Option<SystemTime>; 4];

impl Vouchers {
    /// Makes one voucher, and deletes most of them again.
    pub(super) async fn use_one(&self, bank: &Bank) {
        let number = self.0.borrow().len();
        self.0.borrow_mut().push(VoucherTimes::default());
        let note = |step: usize| self.0.borrow_mut()[number][step] = Some(SystemTime::now());
        let key = format!("v{number}");
        let keys = async || bank.cluster.any_node().await.keyed(KEYS);
        note(0);
        if !matches!(keys().await.get(&key).add_cash(0).await, Ok(Ok(_))) {
            return;
        }
        note(1);
        pause(6).await;
        if !number.is_multiple_of(4) {
            note(2);
            if keys().await.forget(&key).await.is_ok() {
                note(3);
            }
        }
    }

    /// Checks the vouchers of a moment, which has all steps that were confirmed before it, and none
    /// that has begun after `latest`.
    pub(super) fn check(&self, found: &BTreeSet<String>, moment: SystemTime, latest: SystemTime) {
        for (number, [saving, saved, deleting, deleted]) in self.0.borrow().iter().enumerate() {
            let is_before = |step: &Option<SystemTime>, time| step.is_some_and(|it| it < time);
            if found.contains(&format!("v{number}")) {
                let may_exist = is_before(saving, latest) && !is_before(deleted, moment);
                assert!(
                    may_exist,
                    "the moment has the voucher {number}, which did not exist then"
                );
            } else {
                let may_lack = !is_before(saved, moment) || is_before(deleting, latest);
                assert!(may_lack, "the moment lacks the voucher {number}");
            }
        }
    }

    /// Forgets the vouchers that were made so far, but keeps their numbers taken.
    pub(super) fn forget(&self) {
        let unknown = Some(SystemTime::UNIX_EPOCH);
        self.0.borrow_mut().fill([unknown, None, unknown, None]);
    }
}
