//! The types that had a `SaveError` up to 0.1.4, when it lacked its last three variants. Their
//! archives are valid for the present types, but have other shapes, and the oldest have no schema.

use crate::message::Message as _;
use crate::message::schema::Layout;
use crate::storage::SaveError;

const PRESENT: &str = "enum{InDoubt{},TooLarge{0:u64},Full{},Failed{0:string},Refused{0:string},\
    Incomplete{0:string},Blocked{0:string}}";
const EARLIER: &str = "enum{InDoubt{},TooLarge{0:u64},Full{},Failed{0:string}}";

/// Returns the text that a schema or a signature had in 0.1.4, if it has a `SaveError`.
pub(crate) fn earlier_text(text: &str) -> Option<String> {
    (text.contains(PRESENT)).then(|| text.replace(PRESENT, EARLIER))
}

/// Returns the shape that this type had in 0.1.4, if it has a `SaveError`.
pub(crate) fn earlier_shape(layout: &Layout) -> Option<u64> {
    let text = (layout.contains(|it| it.shape == SaveError::SHAPE)).then(|| layout.to_string())?;
    Some(Layout::parse(&earlier_text(&text)?).ok()?.shape)
}

#[cfg(test)]
mod tests {
    use crate::message::Storable;
    use crate::message::schema::Subject;
    use crate::storage::{SaveError, StoredState, StoredTypes};

    #[quorate::message]
    enum EarlierError {
        InDoubt,
        TooLarge(u64),
        Full,
        Failed(String),
    }

    #[test]
    fn a_stored_error_is_read_as_its_own_type_with_or_without_a_schema() {
        #[quorate::message]
        struct Stored {
            last: EarlierError,
        }

        #[quorate::message]
        struct Log {
            last: SaveError,
        }

        #[quorate::message]
        struct NewLog {
            last: SaveError,
            count: Option<u8>,
        }

        let last = EarlierError::Failed("the disk has no room".to_owned());
        let with_schema = StoredState::of(&Stored { last });
        let without_schema = StoredState {
            shape: with_schema.shape,
            bytes: with_schema.archive().to_vec(),
        };
        let readers = [NewLog::STORED_SCHEMA, Log::STORED_SCHEMA];
        let types = StoredTypes::new(Subject::children("logs"), &readers);
        for saved in [with_schema, without_schema] {
            assert!(types.shapes().contains(&saved.shape));
            assert_eq!(types.convert(saved.data().unwrap()).unwrap().0, 1);
            let log = types.adapt(saved).unwrap().read::<Log>().unwrap().unwrap();
            assert_eq!(log.last, SaveError::Failed("the disk has no room".into()));
        }
    }
}
