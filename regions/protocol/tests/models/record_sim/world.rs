//! The holders of one shard, their actors, and the network to the regions.
//!
//! Only the newest holder has a lease. The older ones go on, but their results do not count.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_protocol::id::{
    ConfigVersion, Epoch, RaftGroupId, RegionName, ResourceId, ResourceName,
};
use quorate_protocol::lease::{Drift, Refusal, RegionSet, Time, Timing, majority};
use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{
    Agenda, ImportAnswer, ImportRequest, ListedKey, OpTag, RecordAnswer, RecordFailure, RecordOp,
    RecordOutcome, RecordPage, RecordReply, RecordRequest, RecordTicket, ShardCommand, ShardHolder,
    ShardRead, ShardSummary,
};

use super::lineage::{Lineage, StateId, States};
use super::page_calls::{PageCall, record_of};
use super::region::Region;

pub(super) const TERM: Duration = Timing::DEFAULT.term;
/// The time after which a holder repeats an operation, or sweeps.
pub(super) const TICK: Duration = Duration::from_millis(250);
/// The most ticks in which all work must end when no more faults happen.
const CALM_TICKS: usize = 400;

pub(super) struct World {
    pub(super) now: Time,
    pub(super) config: RegionSet,
    pub(super) regions: Vec<Region>,
    /// Groups that were replaced, and still answer.
    retired: Vec<Region>,
    pub(super) holders: Vec<ShardHolder>,
    /// The requests that are under way.
    pub(super) network: Vec<Packet>,
    /// All writes that a region has got, so that they can arrive again.
    pub(super) delivered: Vec<(usize, RecordRequest)>,
    /// The state in the memory of each actor of the newest holder.
    pub(super) actors: BTreeMap<String, States>,
    pub(super) lineages: BTreeMap<String, Lineage>,
    calls: BTreeMap<RecordTicket, Call>,
    /// The result of the last range.
    pub(super) page: RecordPage,
    last_number: u64,
    pub(super) successes: usize,
    pub(super) violation: Option<String>,
    _fault: PlantedFault,
}

/// An operation of a holder on its way to a region.
#[derive(Clone)]
pub(super) struct Packet {
    pub(super) holder: usize,
    pub(super) region: usize,
    pub(super) request: RecordRequest,
    tag: OpTag,
}

pub(super) enum Call {
    Page(PageCall),
    /// Starts an actor, or only reads.
    Load {
        key: String,
        starts: bool,
    },
    Save(String, StateId),
    /// Has the states that callers knew when the list began.
    List(BTreeMap<String, States>),
}

impl World {
    pub(super) fn new(regions: usize, mutation: Option<Mutation>) -> Self {
        let fault = plant(mutation);
        let name = |it: &&str| RegionName::new(it).expect("a name");
        let names: Vec<_> = ["a", "b", "c", "d", "e"][..regions]
            .iter()
            .map(name)
            .collect();
        let groups = names.iter().cloned().zip((1..).map(RaftGroupId)).collect();
        let config = RegionSet::common(ConfigVersion::FIRST, groups, Drift::DEFAULT, TERM);
        let region = |name| Region::new(Time(0), name, &config, true);
        Self {
            now: Time(0),
            regions: names.iter().map(region).collect(),
            config,
            retired: Vec::new(),
            holders: Vec::new(),
            network: Vec::new(),
            delivered: Vec::new(),
            actors: BTreeMap::new(),
            lineages: BTreeMap::new(),
            calls: BTreeMap::new(),
            page: RecordPage::default(),
            last_number: 100,
            successes: 0,
            violation: None,
            _fault: fault,
        }
    }

    /// Gives the lease to a new holder in this region, and returns the holder's number.
    pub(super) fn take_over(&mut self, near: usize) -> usize {
        let (number, near) = (self.holders.len(), self.regions[near].name.clone());
        let epoch = Epoch(number as u64 + 1);
        let mut holder = ShardHolder::new(shard(), epoch, near, Timing::DEFAULT, |_| false);
        holder.adopt_config(self.now, &self.config);
        self.holders.push(holder);
        self.actors.clear();
        self.calls.clear();
        self.poll(number);
        number
    }

    pub(super) fn start(&mut self, key: &str) {
        if !self.actors.contains_key(key) {
            self.load(key, true);
        }
    }

    pub(super) fn load(&mut self, key: &str, starts: bool) {
        let call = Call::Load {
            key: key.to_owned(),
            starts,
        };
        self.call(call, |it, now, ticket| it.load(now, ticket, key));
    }

    /// Lets the actor of a key save its next state, if it runs.
    pub(super) fn save(&mut self, key: &str) {
        let Some(memory) = self.actors.get_mut(key) else {
            return;
        };
        let state = self
            .lineages
            .entry(key.to_owned())
            .or_default()
            .add_saved(memory);
        *memory = [state].into();
        let call = Call::Save(key.to_owned(), state);
        self.call(call, |it, now, ticket| {
            it.save(now, ticket, key, Some(record_of(state)));
        });
    }

    pub(super) fn delete(&mut self, key: &str) {
        self.stop(key);
        let call = Call::Save(key.to_owned(), self.lineage(key).add_deleted());
        self.call(call, |it, now, ticket| it.save(now, ticket, key, None));
    }

    pub(super) fn stop(&mut self, key: &str) {
        if self.actors.remove(key).is_some() {
            self.newest().unpin(key);
        }
    }

    /// Lists the first keys, or the first reminders.
    pub(super) fn list(&mut self, reminders: bool, limit: u16) {
        let known = self.lineages.iter();
        let known = known.map(|(key, it)| (key.clone(), it.known().clone()));
        self.call(Call::List(known.collect()), |it, now, ticket| {
            if reminders {
                it.list_due(now, ticket, Agenda::Reminders, None, limit);
            } else {
                it.list_keys(now, ticket, "", limit);
            }
        });
    }

    pub(super) fn pass(&mut self, time: Duration) {
        self.now = self.now.after(time);
        // Older holders have noticed the end of their leases.
        for holder in self.holders.len().saturating_sub(2)..self.holders.len() {
            self.holders[holder].handle_timeout(self.now);
            self.poll(holder);
        }
    }

    /// Lets a request arrive in the group that it is for.
    pub(super) fn deliver(&mut self, region: usize, request: &RecordRequest) -> RecordAnswer {
        if request.is_write() {
            self.delivered.push((region, request.clone()));
        }
        let mut retired = self.retired.iter_mut();
        let retired = retired.find(|it| it.group == request.binding.group);
        retired.unwrap_or(&mut self.regions[region]).answer(request)
    }

    /// Lets an answer arrive; `None` if the holder has stopped waiting.
    pub(super) fn answer(&mut self, packet: &Packet, answer: Option<RecordAnswer>) {
        let (holder, answers) = (
            &mut self.holders[packet.holder],
            answer.map(RecordAnswer::split),
        );
        if let Some(Err(Refusal::OutdatedConfig(newer))) = &answers {
            holder.adopt_config(self.now, newer);
        }
        let answer = answers.into_iter().flatten().flatten().next();
        holder.handle_answer(self.now, packet.tag, answer);
        self.poll(packet.holder);
    }

    /// Exchanges all messages between the newest holder and these regions. The others wait.
    pub(super) fn run(&mut self, regions: &[usize]) {
        loop {
            let holder = self.holders.len() - 1;
            let packets = self.take(|it| it.holder == holder && regions.contains(&it.region));
            if packets.is_empty() {
                return;
            }
            for packet in packets {
                let answer = self.deliver(packet.region, &packet.request);
                self.answer(&packet, Some(answer));
            }
        }
    }

    pub(super) fn take(&mut self, is_wanted: impl Fn(&Packet) -> bool) -> Vec<Packet> {
        self.network.extract_if(.., |it| is_wanted(it)).collect()
    }

    /// Gives the place of a region's group to an empty one. The old group goes on answering.
    pub(super) fn replace(&mut self, region: usize) {
        let (name, group) = (self.regions[region].name.clone(), self.next_number());
        self.config = self.config.replacing(&name, RaftGroupId(group.into()));
        let new = Region::new(self.now, &name, &self.config, false);
        let old = std::mem::replace(&mut self.regions[region], new);
        self.retired.push(old);
        let quorum = majority(self.regions.len());
        for other in self
            .regions
            .iter_mut()
            .filter(|it| it.name != name)
            .take(quorum)
        {
            other.activate(&self.config);
        }
    }

    /// Returns the next requests of a region's import.
    pub(super) fn import_requests(&mut self, region: usize) -> Vec<ImportRequest> {
        self.regions[region].activate(&self.config);
        self.regions[region].import_requests(self.now)
    }

    /// Lets a request of an import arrive, and returns the answer.
    pub(super) fn deliver_import(&mut self, import: &ImportRequest) -> ImportAnswer {
        let target = self.index_of(&import.region);
        self.regions[target].activate(&self.config);
        ImportAnswer::Answered(self.deliver(target, &import.request))
    }

    /// Runs the import of a region to its end. The `silent` regions do not answer.
    pub(super) fn import(&mut self, region: usize, silent: &[usize]) {
        for _ in 0..100 * CALM_TICKS {
            let requests = self.import_requests(region);
            if !self.regions[region].is_recovering() || self.regions[region].has_proposed_end() {
                return;
            }
            if requests.is_empty() {
                self.pass(TICK);
            }
            for request in requests {
                let answer = if silent.contains(&self.index_of(&request.region)) {
                    ImportAnswer::Silent
                } else {
                    self.deliver_import(&request)
                };
                self.regions[region].answer_recovery(self.now, request.tag, answer);
            }
        }
        self.check(Err("an import does not end".to_owned()));
    }

    pub(super) fn end_recovery(&mut self, region: usize) {
        self.regions[region].end_recovery();
    }

    pub(super) fn recover(&mut self, region: usize) {
        self.import(region, &[]);
        self.end_recovery(region);
    }

    /// Ends all faults, and checks I17: every key loads, and the regions become equal.
    pub(super) fn calm(&mut self) {
        for region in &mut self.regions {
            (region.lagging, region.lacks_room) = (None, false);
            region.recovery.reset_import();
        }
        for region in self.voting() {
            self.recover(region);
        }
        self.settle_new_regions();
        let (now, config) = (self.now, self.config.clone());
        self.newest().adopt_config(now, &config);
        self.poll(self.holders.len() - 1);
        self.load_all();
        // The next holder finds the tombstones whose sweep was lost.
        self.take_over(0);
        self.load_all();
        let summaries: Vec<_> = self
            .voting()
            .into_iter()
            .map(|it| self.summary(it))
            .collect();
        let digests = |summary: &ShardSummary| {
            let buckets = summary.buckets.values().filter(|it| it.digest != 0);
            buckets.map(|it| it.digest).collect::<Vec<_>>()
        };
        let mut buckets = summaries.iter().flat_map(|it| it.buckets.values());
        if buckets.any(|it| it.tombstones + it.copies > 0)
            || summaries
                .iter()
                .any(|it| digests(it) != digests(&summaries[0]))
        {
            self.check(Err(format!("the regions stay apart: {summaries:?}")));
        }
    }

    fn load_all(&mut self) {
        self.settle();
        let (keys, before): (Vec<_>, _) = (self.lineages.keys().cloned().collect(), self.successes);
        for key in &keys {
            self.load(key, false);
        }
        self.settle();
        if self.successes != before + keys.len() {
            self.check(Err("a load fails without a fault".to_owned()));
        }
    }

    /// Runs until the newest holder has nothing left to do.
    pub(super) fn settle(&mut self) {
        let all: Vec<_> = (0..self.regions.len()).collect();
        for _ in 0..CALM_TICKS {
            self.run(&all);
            if self.newest().is_settled() && self.newest().next_deadline().is_none() {
                return;
            }
            self.pass(TICK);
        }
        let holder = format!("the holder does not settle: {:#?}", self.newest());
        self.check(Err(holder));
    }

    /// Returns the regions of the newest configuration.
    pub(super) fn voting(&self) -> Vec<usize> {
        let names = self.config.regions.keys();
        names.map(|it| self.index_of(it)).collect()
    }

    pub(super) fn summary(&mut self, region: usize) -> ShardSummary {
        let request = RecordRequest {
            binding: self.regions[region].binding(),
            ops: vec![RecordOp::Read(shard(), None, ShardRead::Summary)],
        };
        match self.regions[region].answer(&request).replies.as_deref() {
            Ok([RecordReply::Summary(summary)]) => summary.clone(),
            other => panic!("no summary: {other:?}"),
        }
    }

    pub(super) fn call(
        &mut self,
        call: Call,
        begin: impl FnOnce(&mut ShardHolder, Time, RecordTicket),
    ) {
        let (now, ticket) = (self.now, self.next_number());
        self.calls.insert(ticket, call);
        begin(self.newest(), now, ticket);
        self.poll(self.holders.len() - 1);
    }

    fn poll(&mut self, holder: usize) {
        while let Some(command) = self.holders[holder].poll_command() {
            match command {
                ShardCommand::Send {
                    region,
                    binding,
                    op,
                    tag,
                } => self.network.push(Packet {
                    holder,
                    region: self.index_of(&region),
                    request: RecordRequest {
                        binding,
                        ops: vec![op],
                    },
                    tag,
                }),
                ShardCommand::Complete(ticket, result) => {
                    if let Some(call) = self.calls.remove(&ticket) {
                        self.successes += usize::from(result.is_ok());
                        let checked = self.complete(call, result);
                        self.check(checked);
                    }
                }
            }
        }
    }

    fn complete(
        &mut self,
        call: Call,
        result: Result<RecordOutcome, RecordFailure>,
    ) -> Result<(), String> {
        match (call, result) {
            (Call::Page(call), Ok(outcome)) => self.complete_page(call, outcome)?,
            (Call::Load { key, starts }, Ok(RecordOutcome::Loaded(record))) => {
                let state = record.and_then(|it| it.state).map(|it| it.shape as StateId);
                self.lineage(&key).loaded(state)?;
                if starts && !self.actors.contains_key(&key) {
                    let memory = self.lineage(&key).known().clone();
                    self.actors.insert(key, memory);
                } else {
                    self.newest().unpin(&key);
                }
            }
            (Call::Save(key, state), Ok(RecordOutcome::Saved)) => {
                self.lineage(&key).confirmed(state)?;
            }
            (Call::List(known), Ok(RecordOutcome::Keys(listed, next))) => {
                for (key, known) in known.iter().filter(|it| next.iter().all(|end| it.0 < end)) {
                    if !listed.contains(&ListedKey::Disputed(key.clone())) {
                        let is_present = listed.contains(&ListedKey::Present(key.clone()));
                        self.lineage(key).listed(known, is_present)?;
                    }
                }
            }
            (Call::List(known), Ok(RecordOutcome::Due(page))) => {
                for (key, known) in known.iter().filter(|_| !page.has_more) {
                    if page.entries.iter().all(|it| it.1 != *key) {
                        self.lineage(key).listed(known, false)?;
                    }
                }
            }
            (Call::Save(key, _), Err(_)) => self.stop(&key),
            (_, Err(_)) => {}
            (_, Ok(outcome)) => return Err(format!("{outcome:?} answers another request")),
        }
        Ok(())
    }

    pub(super) fn check(&mut self, result: Result<(), String>) {
        self.violation = self.violation.take().or(result.err());
    }

    pub(super) fn newest(&mut self) -> &mut ShardHolder {
        self.holders.last_mut().expect("a holder")
    }

    pub(super) fn lineage(&mut self, key: &str) -> &mut Lineage {
        self.lineages.entry(key.to_owned()).or_default()
    }

    fn index_of(&self, name: &RegionName) -> usize {
        let found = self.regions.iter().position(|it| it.name == *name);
        found.expect("a region of the configuration")
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

fn shard() -> ResourceId {
    ResourceId::global(ResourceName::new("carts.shard-0").expect("a name"))
}

/// Returns a key other than `key` in the same bucket.
pub(super) fn neighbour(key: &str) -> String {
    let bucket = quorate_protocol::records::bucket_of;
    let mut others = (0..10_000).map(|number| format!("{key}{number}"));
    others.find(|it| bucket(it) == bucket(key)).expect("a key")
}
