//! Patients with a state, a table, an index, messages and effects, and their books.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use quorate::durable::{Effect, EffectError, ReadError, Table};
use quorate_regions::keyed::{Index, KeyedActors};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tests::PATIENCE;

use super::Outcome;

pub(crate) static PATIENTS: Name<Patient> = Name::new("patients");
static NOTES: Table<u32, String> = Table::new("notes");
static BY_VISIT: Index<u32, String> = Index::new("by-visit");
static LETTER: Effect<String> = Effect::new("letter");

#[message]
#[derive(Clone, Debug, Default)]
pub(crate) struct Chart {
    pub(crate) visits: Vec<u32>,
    referrals: Vec<u32>,
    word: String,
}

#[actor]
pub(crate) struct Patient {
    #[autosaved]
    chart: Chart,
    gate: Gate,
}

/// While it is closed, all messages and effects fail, and so stay in their outboxes.
#[derive(Clone, Default)]
pub(crate) struct Gate(Arc<AtomicBool>);

#[actor]
impl Patient {
    #[init]
    fn new(gate: Gate, #[autosaved] chart: Chart) -> Self {
        Self { chart, gate }
    }

    /// Saves the word in each kind of data.
    pub(crate) fn visit(
        &mut self,
        id: u32,
        word: String,
        next: ActorRef<Patient>,
        cx: &mut Context<Self>,
    ) {
        // A few such entries need rows.
        cx.put(NOTES, &id, &format!("entry-{word:2000}")).stage();
        cx.send(next.refer(id, format!("message-{word}"))).stage();
        cx.run(LETTER.with(format!("effect-{word}"))).stage();
        self.chart.visits.push(id);
        self.chart.word = word;
        self.chart.word.insert_str(0, "state-");
    }

    pub(crate) fn refer(&mut self, id: u32, text: String) -> Result<(), String> {
        self.chart.referrals.push(id);
        self.gate.pass(text)
    }

    pub(crate) async fn audit(
        &self,
        cx: &mut Context<Self>,
    ) -> Result<(Chart, Vec<u32>), ReadError> {
        let notes = cx.range(NOTES, ..).collect().await?;
        Ok((self.chart.clone(), notes.iter().map(|it| it.0).collect()))
    }
}

impl Gate {
    pub(crate) fn set_closed(&self, is_closed: bool) {
        self.0.store(is_closed, Relaxed);
    }

    pub(crate) fn program(&self) -> impl Fn(ClusterBuilder) -> ClusterBuilder + Clone + use<> {
        let gate = self.clone();
        move |node| {
            let (own, post) = (gate.clone(), gate.clone());
            node.keyed(PATIENTS, move |_| Patient::spec(own.clone()))
                .index(PATIENTS, BY_VISIT, |it: &Chart| {
                    let word = it.word.replace("state-", "index-");
                    it.visits
                        .clone()
                        .into_iter()
                        .map(move |id| (id, word.clone()))
                })
                .effect(LETTER, async move |_, text| {
                    post.pass(text).map_err(EffectError::transient)
                })
        }
    }

    fn pass(&self, text: String) -> Result<(), String> {
        if self.0.load(Relaxed) {
            Err(text)
        } else {
            Ok(())
        }
    }
}

/// The visits in one place. Their ids go round the patients, and each refers to the next patient.
pub(crate) struct Books {
    place: Option<&'static str>,
    word: &'static str,
    patients: u32,
    /// Whether each visit is confirmed.
    visits: RefCell<Vec<bool>>,
}

impl Books {
    pub(crate) fn new(place: Option<&'static str>, word: &'static str, patients: u32) -> Self {
        Self {
            place,
            word,
            patients,
            visits: RefCell::default(),
        }
    }

    pub(crate) fn key(&self, id: u32) -> String {
        format!("key-{}-{}", self.word, id % self.patients)
    }

    pub(crate) fn on(&self, node: &TestNode) -> KeyedActors<Patient> {
        let all = node.keyed(PATIENTS);
        self.place.map_or(all.clone(), |it| all.at(it))
    }

    pub(crate) fn confirmed(&self) -> usize {
        self.visits.borrow().iter().filter(|it| **it).count()
    }

    /// Makes the next visit, with one `once` call.
    pub(crate) async fn visit(&self, node: &TestNode) -> Result<(), CallError> {
        let (id, patients) = (self.visits.borrow().len() as u32, self.on(node));
        self.visits.borrow_mut().push(false);
        let [own, next] = [id, id + 1].map(|it| patients.get(&self.key(it)));
        let visit = own.visit(id, self.word.to_owned(), next);
        visit
            .once(format!("once-{}-{id}", self.word))
            .timeout(PATIENCE)
            .await?;
        self.visits.borrow_mut()[id as usize] = true;
        Ok(())
    }

    /// Lets each patient make so many visits.
    pub(crate) async fn fill(&self, node: &TestNode, rounds: u32) -> Outcome {
        for _ in 0..rounds {
            futures_util::future::try_join_all((0..self.patients).map(|_| self.visit(node)))
                .await?;
        }
        Ok(())
    }

    /// Waits until states, tables, the index and the messages all have each visit exactly once.
    pub(crate) async fn check(&self, node: &TestNode) -> Outcome {
        let deadline = tokio::time::Instant::now() + Duration::from_mins(4);
        loop {
            match self.compare(node).await {
                Err(_) if tokio::time::Instant::now() < deadline => {}
                compared => return compared,
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    }

    async fn compare(&self, node: &TestNode) -> Outcome {
        let (patients, [mut visits, mut notes, mut referrals]) =
            (self.on(node), [const { Vec::new() }; 3]);
        for id in 0..self.patients {
            let (chart, own) = patients.get(&self.key(id)).audit().await??;
            visits.extend(chart.visits);
            referrals.extend(chart.referrals);
            notes.extend(own);
        }
        let saved = BTreeSet::from_iter(visits.clone());
        for (id, is_confirmed) in (0..).zip(&*self.visits.borrow()) {
            assert!(
                !is_confirmed || saved.contains(&id),
                "the visit {id} is lost"
            );
        }
        let rows = patients
            .index(BY_VISIT)
            .await?
            .iter()
            .map(|it| it.key)
            .collect();
        for (kind, mut ids) in [
            ("states", visits),
            ("tables", notes),
            ("rows", rows),
            ("messages", referrals),
        ] {
            ids.sort_unstable();
            if !ids.iter().eq(&saved) {
                return Err(format!("the {kind} have {ids:?}, not {saved:?}").into());
            }
        }
        Ok(())
    }
}
