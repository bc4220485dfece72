//! Records and entries keep all their facts in both formats.

use bytes::Bytes;

use crate::header::ref_name::RefName;
use crate::storage::record::{PackedInput, put_bytes};
use crate::storage::{
    AnswerForm, AnyValue, Callback, Change, ClockReading, Contents, DueTime, MessageKind,
    RecordFormat, SavedEffect, SavedMessage, StoredState, UnsentMessage,
};

const FORMATS: [RecordFormat; 2] = [RecordFormat::Previous, RecordFormat::Typed];

fn callback(form: AnswerForm, actor: Option<RefName>) -> Callback {
    Callback {
        method: "paid".to_owned(),
        form,
        actor,
        value: AnyValue::of(&7u32).ok(),
    }
}

/// Returns a message with a trace, which is read from the bytes of format 7.
fn message(method: &str, kind: MessageKind) -> SavedMessage {
    let mut bytes = Vec::new();
    SavedMessage::new(method, StoredState::of(&"a long argument".to_owned())).put(&mut bytes);
    bytes.truncate(bytes.len() - 2);
    bytes.extend([1; 1 + 16 + 8 + 1]);
    put_bytes(&mut bytes, b"vendor=1");
    bytes.push(0);
    let traced = SavedMessage::take(&mut PackedInput(&bytes)).expect("it is whole");
    assert!(traced.trace.is_some());
    SavedMessage { kind, ..traced }
}

fn effect(is_ordered: bool) -> UnsentMessage {
    let effect = SavedEffect {
        key: "key".to_owned(),
        sequence: 3,
        name: Some("name".to_owned()),
        then: Some(callback(AnswerForm::Undecoded, None)),
        items: Some(callback(AnswerForm::Typed, Some(RefName::new("a/b", "c")))),
        is_withdrawn: false,
        answer: Some(StoredState::of(&5u8)),
    };
    UnsentMessage::of_effect(message("pay", MessageKind::Plain), effect, is_ordered)
}

fn entries() -> Vec<UnsentMessage> {
    let caller = || Some(RefName::new("shop/orders", "17"));
    let kinds = [
        MessageKind::Plain,
        MessageKind::Call(Box::new(callback(AnswerForm::Typed, caller()))),
        MessageKind::Call(Box::new(callback(AnswerForm::Undecoded, caller()))),
        MessageKind::Answer {
            value: AnyValue::of(&1u8).ok().map(Box::new),
            attempt: 9,
        },
    ];
    let to = || RefName::new("shop/wallets", "ann");
    let messages = kinds.map(|it| UnsentMessage::new(to(), message("add", it)));
    let effects = [effect(false), effect(true)];
    messages.into_iter().chain(effects).collect()
}

/// Returns a record with a periodic reminder that has an unfinished attempt, and with the answers
/// of an ordered and of an unordered effect.
fn record(format: RecordFormat) -> Contents {
    let (mut contents, now) = (Contents::default(), ClockReading::default());
    let tick = message("tick", MessageKind::Plain);
    Change::Remind("tick".to_owned(), tick, DueTime::Every(500)).apply(&mut contents, now, None);
    let (number, pause) = (1, std::time::Duration::from_secs(1));
    Change::CountAttempt { number, pause }.apply(&mut contents, now, None);
    for (number, is_ordered) in [(1, false), (2, true)] {
        let (mut effect, answer) = (effect(is_ordered), StoredState::of(&Ok::<u8, u8>(1)));
        effect.mark.number = number;
        contents.extras.effects.add(&mut effect, now);
        assert!(contents.take_answer(&effect, &answer, (now, None), usize::MAX));
    }
    assert_eq!(contents.extras.reminders.len(), 3);
    Contents { format, ..contents }
}

#[test]
fn an_entry_of_either_format_is_read_with_all_its_facts() {
    for (format, unsent) in FORMATS
        .iter()
        .flat_map(|it| entries().into_iter().map(move |e| (*it, e)))
    {
        let (key, value) = unsent.entry(format);
        assert_eq!(RecordFormat::of_entry(&value), format);
        let mut read = UnsentMessage::of_entry(&key, &value).expect("it is whole");
        assert_eq!(read.entry(format), (key, value));
        let argument = read.message.arguments.read::<String>().and_then(Result::ok);
        assert_eq!(argument.as_deref(), Some("a long argument"));
        // The previous format leaves its trace in front of the archive.
        read.message.arguments = unsent.message.arguments.clone();
        assert_eq!((&read.to, &read.message), (&unsent.to, &unsent.message));
        assert_eq!(
            read.entry(RecordFormat::Typed),
            unsent.entry(RecordFormat::Typed)
        );
    }
}

#[test]
fn a_loaded_record_of_the_previous_format_becomes_a_typed_one() {
    let [old, typed] = FORMATS.map(|it| record(it).pack());
    let mut loaded = Contents::unpack(old.clone()).expect("it is whole");
    assert_eq!(loaded.pack(), old);
    let format = RecordFormat::Typed;
    for (it, own) in (loaded.extras.reminders.iter_mut()).zip(record(format).extras.reminders) {
        it.message.arguments = own.message.arguments;
    }
    assert_eq!(Contents { format, ..loaded }.pack(), typed);
    assert_eq!(
        Contents::unpack(typed.clone()).and_then(|it| it.pack()),
        typed
    );
}

#[test]
fn no_fact_of_a_typed_record_hides_in_a_name() {
    let bytes = |format| {
        let entries = entries().into_iter().flat_map(|it| it.entry(format).1);
        let record = record(format).pack().expect("it has reminders").bytes;
        String::from_utf8_lossy(&entries.chain(record).collect::<Vec<_>>()).into_owned()
    };
    let [old, typed] = FORMATS.map(bytes);
    for hidden in [" every 500 ms", "add+", "effect:pay", ".in-order", "Qtrace"] {
        assert!(old.contains(hidden) && !typed.contains(hidden), "{hidden}");
    }
}

#[test]
fn a_typed_entry_that_is_cut_or_of_an_unknown_kind_is_refused() {
    for unsent in entries() {
        let (key, value) = unsent.entry(RecordFormat::Typed);
        for length in 0..value.len() {
            assert!(UnsentMessage::of_entry(&key, &value[..length]).is_none());
        }
        let later: Bytes = [&value[..4], &[2], &value[5..]].concat().into();
        assert!(UnsentMessage::of_entry(&key, &later).is_none());
    }
}
