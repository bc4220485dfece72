//! Reads many records of a shard in one statement.

use std::collections::BTreeMap;

use tokio_postgres::Row;

use crate::records::{KeyRange, Record, RecordPage};

use super::connection::SqlValues;
use super::rows::{DatabaseRows, Queried, bigint, record_in};
use super::statements as sql;

/// The size from which a page takes no further record.
const PAGE_BYTES: usize = 1 << 20;

impl DatabaseRows {
    pub(super) async fn load_many(&self, keys: &[String]) -> Queried<Vec<Option<Record>>> {
        let ids: Vec<_> = keys.iter().map(|key| self.id(key)).collect();
        let rows = self.read(sql::LOAD_MANY, &[&ids]).await?;
        let found = BTreeMap::from_iter(self.records(&rows)?);
        Ok(keys.iter().map(|key| found.get(key).cloned()).collect())
    }

    pub(super) async fn range(&self, range: &KeyRange) -> Queried<RecordPage> {
        let statement = if range.is_reversed {
            sql::REVERSED_RANGE
        } else {
            sql::RANGE
        };
        let (limit, from, to) = (range.limit.max(1), self.id(&range.from), self.id(&range.to));
        let values: &SqlValues = &[&bigint(limit), &from, &to, &bigint(PAGE_BYTES)];
        let records = self.records(&self.read(statement, values).await?)?;
        let bytes: usize = records.iter().map(|(key, it)| key.len() + it.size()).sum();
        let is_full = records.len() == usize::from(limit) || bytes >= PAGE_BYTES;
        Ok(RecordPage {
            last: records.last().filter(|_| is_full).map(|it| it.0.clone()),
            records,
            is_everywhere: true,
        })
    }

    fn records(&self, rows: &[Row]) -> Queried<Vec<(String, Record)>> {
        let mut records = Vec::new();
        for row in rows {
            records.extend(self.key(row)?.zip(record_in(row)?));
        }
        Ok(records)
    }
}
