//! Compares a confined place and its database with the other nodes, before the place stores its
//! first record there (J6). One wrong line or URL would otherwise put data into another country.

use futures_util::future::try_join_all;
use quorate::durable::SaveError;

use crate::config::StoreName;
use crate::id::PlaceName;

use super::StoreAgreement;
use super::reporter::ReachedDatabase;

impl StoreAgreement {
    /// Fails unless all files that have a place confine it to the same regions, or to none.
    pub(in crate::sharding) async fn check_place(
        &self,
        name: &str,
        place: &PlaceName,
    ) -> Result<(), SaveError> {
        let own = self.config.confinement(name, Some(place)).regions();
        let answers = self.ask_all(|node| async move {
            node.confinement(name.to_owned(), place.to_string()).await
        });
        let mut answers = answers.await?.into_iter();
        let Some((other, _)) = answers.find(|(_, it)| it.as_ref().is_some_and(|it| *it != own))
        else {
            return Ok(());
        };
        Err(SaveError::Failed(format!(
            "the files of {} and {} disagree about the confinement of {name}@{place}; give all \
             nodes the same `databases` in [singletons.{name}], and the same `regions` in the \
             sections of those databases",
            self.stores.node, other.name
        )))
    }

    /// Fails if any node reaches a confined database under a name that is for other regions.
    pub(in crate::sharding) async fn check_confined_database(
        &self,
        store: &StoreName,
    ) -> Result<(), SaveError> {
        let section = self.config.databases().get(store);
        let Some(only) = section
            .map(|it| &it.confinement)
            .filter(|it| it.is_confined())
        else {
            return Ok(());
        };
        let (id, regions) = (self.stores.database(store)?.id().await?, &only.regions());
        let own = self.databases_beside(regions).await;
        self.all_others().await?;
        let absent = self.others.borrow().absent_region.clone();
        let others =
            self.ask_all(|node| async move { node.databases_beside(regions.clone()).await });
        let others = others.await?;
        if let Some(region) = absent.or_else(|| self.others.borrow().absent_region.clone()) {
            return Err(SaveError::Failed(format!(
                "{store} must be compared with the databases of the region {region}, which has no \
                 live node"
            )));
        }
        let others = others.into_iter();
        let others = others.map(|(node, answer)| (node.name.to_string(), answer));
        for (node, databases) in [(self.stores.node.clone(), own)].into_iter().chain(others) {
            let unanswered =
                |why| format!("{store} must be compared with the databases of {node}: {why}");
            let databases = databases.map_err(|why| SaveError::Failed(unanswered(why)))?;
            if let Some(same) = databases.iter().find(|it| it.id == id.0) {
                return Err(SaveError::Failed(format!(
                    "{store} is only for {only}, but on {} it is the same database as {} on {node}, \
                     or a copy of it; correct the `url_file` of one of them, and restart its nodes",
                    self.stores.node, same.name
                )));
            }
        }
        Ok(())
    }

    /// Returns the databases of this node that are not confined to exactly these regions.
    pub(super) async fn databases_beside(
        &self,
        regions: &[String],
    ) -> Result<Vec<ReachedDatabase>, String> {
        let sections = self.config.databases();
        let names = self.stores.databases();
        let names = names.filter(|it| sections[*it].confinement.regions() != regions);
        let databases = names.map(|name| async move {
            let id = self.stores.database(name)?.id().await?;
            Ok::<_, SaveError>(ReachedDatabase {
                name: name.to_string(),
                id: id.0,
            })
        });
        try_join_all(databases).await.map_err(|it| it.to_string())
    }
}
