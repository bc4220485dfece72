//! Carries out the commands of the controller. The driver waits only for the commands that use the
//! disk, and runs the others in the background.

use std::sync::Arc;

use crate::format::{self, FormatVersion};
use crate::formation::{Command, FormedGroup};
use crate::replica::{Replica, StartError};
use crate::rpc::VoterTransport;
use quorate_protocol::controller::{ControllerCommand, StopCause};

use super::log::log;
use super::removal::note_removal;
use super::{ControllerDriver, ReplicaWatch, disk_failed, formation_start};

impl ControllerDriver {
    pub(super) async fn run_command(
        &mut self,
        command: ControllerCommand,
    ) -> Result<(), StartError> {
        match command {
            ControllerCommand::Formation(command) => self.run_formation(command).await?,
            ControllerCommand::AskForProof(formed) => self.ask_for_proof(formed),
            ControllerCommand::Prove => {
                if let Some(dir) = &mut self.dir {
                    dir.prove();
                }
            }
            ControllerCommand::Discard => self.discard().await?,
            ControllerCommand::Repair(group, id) => self.repair(group, id).await,
            ControllerCommand::ShowDamage(problem) => {
                tracing::error!("{problem}");
                let cause = StopCause::Damaged(problem.into());
                self.damage.send_replace(Some(cause));
            }
            ControllerCommand::Propose(op) => self.propose(op),
            ControllerCommand::Ask(region, request) => self.ask(region, request),
            ControllerCommand::AskForView(region) => self.ask_for_view(region),
            ControllerCommand::AskForReport(region) => self.ask_for_report(region),
            ControllerCommand::Import(purpose, request) => self.send_import(purpose, request),
            ControllerCommand::Copy(copy) => self.copy_page(copy),
            ControllerCommand::Settle(binding) => self.settle(binding),
            ControllerCommand::ShowProgress(progress) => {
                self.progress.send_replace(progress);
            }
            ControllerCommand::End(version) => {
                note_removal(&self.place.path, version);
                self.removed.send_replace(Some(version));
            }
            ControllerCommand::Log(note) => log(note),
        }
        Ok(())
    }

    async fn run_formation(&mut self, command: Command) -> Result<(), StartError> {
        match command {
            Command::Send {
                contact,
                seq,
                request,
            } => self.send(contact, seq, request),
            Command::Reply { to, status } => {
                // A node without records that has not joined a Raft group abstains from forming the
                // region. It says so with an empty reply.
                let bytes = if self.keeps_records || status.formed.is_some() {
                    format::encode(FormatVersion::OLDEST, &status)
                } else {
                    Ok(Vec::new())
                };
                if let (Some(port), Ok(bytes)) = (self.waiting.remove(&to), bytes) {
                    port.send(bytes);
                }
            }
            Command::Persist(state) => {
                if let Some(dir) = &mut self.dir {
                    dir.save_formation(state).await.map_err(disk_failed)?;
                }
            }
            Command::Start(formed) => self.start(formed).await?,
            Command::Join { group, contacts } => self.request_id(group, &contacts),
            Command::Report(problem) => tracing::error!("{problem}"),
        }
        Ok(())
    }

    async fn start(&mut self, formed: FormedGroup) -> Result<(), StartError> {
        let Some(dir) = self.dir.take() else {
            return Ok(());
        };
        let transport = VoterTransport {
            region: self.region.clone(),
            actors: Arc::clone(&self.actors),
            contacts: self.contacts.clone(),
        };
        let clock = self.clock.clone();
        let clock = Arc::new(move || clock.now());
        let (raft, wall_time, skipped) = (self.raft, self.wall_time(), self.skipped.clone());
        let transport = Arc::new(transport);
        let started = Replica::start_with(dir, raft, transport, clock, wall_time, skipped).await;
        let replica = match started {
            Ok(replica) => replica,
            Err((_, Some(damage))) => return self.handle_damage(damage).await,
            Err((error, None)) => return Err(error),
        };
        tracing::info!(group = %formed.group, id = %formed.id, "this node has started its replica of the region");
        if let Some(voters) = formed.bootstrap_voters()
            && let Err(error) = replica.bootstrap(voters).await
        {
            tracing::error!("cannot start the Raft group of this region: {error}");
        }
        self.keep_vote(replica.clone(), formed.id);
        self.replica_watch = Some(ReplicaWatch {
            status: replica.watch_status(),
            applied: replica.watch_applied(),
            doubts: replica.watch_doubts(),
        });
        self.replica.send_replace(Some(replica));
        Ok(())
    }

    async fn discard(&mut self) -> Result<(), StartError> {
        let Some(replica) = self.replica.send_replace(None) else {
            return Ok(());
        };
        self.replica_watch = None;
        let dir = replica.discard().await.map_err(disk_failed)?;
        let start = formation_start(&dir);
        self.controller.handle_discarded(self.clock.now(), start);
        self.dir = Some(dir);
        self.read_contacts();
        Ok(())
    }
}
