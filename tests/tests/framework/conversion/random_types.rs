//! Random types and random edits of them: each value is converted or refused as rules E2 to E4 say.

use std::collections::BTreeMap;

use quorate::__private::{Body, Conversion, Layout, decode_reply};
use quorate::message;

use super::model::{Field, Type, Value, Variant};
use super::{Dice, apply, archive, layout};

/// Returns a random type and a later version of it, which may be incompatible.
pub(super) fn versions(dice: &mut Dice) -> (Type, Type) {
    let old = Type::random(dice, 3);
    let mut new = old.clone();
    edit(dice, &mut new);
    (old, new)
}

fn edit(dice: &mut Dice, edited: &mut Type) {
    match edited {
        _ if dice.below(40) == 0 => *edited = Type::random(dice, 1),
        Type::Number(_) | Type::Text => {}
        Type::Array(length, _) if dice.below(10) == 0 => *length += 1,
        Type::List(it) | Type::Boxed(it) | Type::Optional(it) | Type::Array(_, it) => {
            edit(dice, it);
        }
        Type::Struct(fields) => edit_fields(dice, fields),
        Type::Enum(variants) => {
            match dice.below(5) {
                0 => variants.insert(
                    0,
                    Variant {
                        name: 9,
                        tag: 0,
                        fields: vec![],
                    },
                ),
                1 => variants[0].name = 9,
                2 => variants.reverse(),
                _ => {}
            }
            for (tag, variant) in (dice.pick(&[0, 0, 1, 200])..).zip(variants) {
                variant.tag = tag;
                edit_fields(dice, &mut variant.fields);
            }
        }
    }
}

fn edit_fields(dice: &mut Dice, fields: &mut Vec<Field>) {
    for field in &mut *fields {
        edit(dice, &mut field.of);
        field.is_ignorable &= empty(&field.of).is_some() && dice.below(8) > 0;
    }
    fields.retain(|it| dice.below(if may_lack(it) { 4 } else { 30 }) > 0);
    let added = Field::random(dice, 9, 1);
    if may_lack(&added) || dice.below(30) == 0 {
        fields.insert(dice.below(fields.len() + 1), added);
    }
    if dice.below(3) == 0 {
        fields.reverse();
    }
}

fn may_lack(field: &Field) -> bool {
    field.is_ignorable || matches!(field.of, Type::Optional(_))
}

fn empty(of: &Type) -> Option<Value> {
    match of {
        Type::Number(size) => Some(Value(vec![0; *size], vec![])),
        Type::Text | Type::List(_) | Type::Optional(_) => Some(Value::default()),
        _ => None,
    }
}

/// Returns the types of the elements, if both types are the same kind of container.
fn elements<'a>(old: &'a Type, new: &'a Type) -> Option<(&'a Type, &'a Type)> {
    match (old, new) {
        (Type::List(old), Type::List(new))
        | (Type::Boxed(old), Type::Boxed(new))
        | (Type::Optional(old), Type::Optional(new)) => Some((old, new)),
        (Type::Array(one, old), Type::Array(other, new)) if one == other => Some((old, new)),
        _ => None,
    }
}

fn fits(old: &Type, new: &Type) -> bool {
    let covers = |one: &[Field], other: &[Field]| {
        one.iter().all(|field| {
            let same = other.iter().find(|it| it.name == field.name);
            same.map_or(may_lack(field), |it| fits(&field.of, &it.of))
        })
    };
    let fields_fit = |old, new| covers(old, new) && covers(new, old);
    match (old, new) {
        (Type::Number(_), Type::Number(_)) | (Type::Text, Type::Text) => true,
        (Type::Struct(old), Type::Struct(new)) => fields_fit(old, new),
        (Type::Enum(old), Type::Enum(new)) => old.iter().all(|old| {
            new.iter()
                .all(|new| old.name != new.name || fields_fit(&old.fields, &new.fields))
        }),
        _ => elements(old, new).is_some_and(|(old, new)| fits(old, new)),
    }
}

/// Returns the reader's value, or a part of the text of the refusal.
fn expected(old: &Type, new: &Type, value: &Value) -> Result<Value, &'static str> {
    if let Some((old, new)) = elements(old, new) {
        let parts = value.1.iter().map(|it| expected(old, new, it));
        return Ok(Value(vec![], parts.collect::<Result<_, _>>()?));
    }
    let (tag, old, new) = match (old, new) {
        (Type::Struct(old), Type::Struct(new)) => (vec![], old, new),
        (Type::Enum(old), Type::Enum(new)) => {
            let old = old.iter().find(|it| it.tag == value.0[0]).unwrap();
            let new = new
                .iter()
                .find(|it| it.name == old.name)
                .ok_or("is a variant")?;
            (vec![new.tag], &old.fields, &new.fields)
        }
        (Type::Number(_), Type::Number(size)) => {
            let mut bytes = value.0.clone();
            if bytes.iter().skip(*size).any(|it| *it != 0) {
                return Err("is too wide");
            }
            bytes.resize(*size, 0);
            return Ok(Value(bytes, vec![]));
        }
        _ => return Ok(value.clone()),
    };
    let written = || old.iter().zip(&value.1);
    let mut lacking = written().filter(|(old, _)| new.iter().all(|it| it.name != old.name));
    if lacking.any(|(old, value)| !old.is_ignorable && !value.1.is_empty()) {
        return Err("is set");
    }
    let parts = new
        .iter()
        .map(|new| match written().find(|it| it.0.name == new.name) {
            Some((old, value)) => expected(&old.of, &new.of, value),
            None => Ok(empty(&new.of).unwrap()),
        });
    Ok(Value(tag, parts.collect::<Result<_, _>>()?))
}

#[test]
fn the_model_writes_the_archives_of_rkyv() {
    #[message]
    struct Inner {
        f0: u8,
        f1: [String; 2],
        f2: Option<u128>,
    }
    #[message]
    enum Outer {
        V0,
        V1 {
            f0: u16,
            f1: Vec<Inner>,
            f2: Box<Option<String>>,
        },
    }

    let fields = |types: [Type; 3]| {
        (0..)
            .zip(types)
            .map(|(name, of)| Field {
                name,
                is_ignorable: false,
                of,
            })
            .collect()
    };
    let inner = Type::Struct(fields([
        Type::Number(1),
        Type::Array(2, Type::Text.into()),
        Type::Optional(Type::Number(16).into()),
    ]));
    let fields = fields([
        Type::Number(2),
        Type::List(inner.into()),
        Type::Boxed(Type::Optional(Type::Text.into()).into()),
    ]);
    let model = Type::Enum(vec![
        Variant {
            name: 0,
            tag: 0,
            fields: vec![],
        },
        Variant {
            name: 1,
            tag: 1,
            fields,
        },
    ]);
    assert_eq!(
        &Layout::parse(&model.to_string()).unwrap(),
        layout::<Outer>()
    );
    for seed in 0..200 {
        let bytes = model.encode(&model.value(&mut Dice(seed)));
        let value: Outer = decode_reply(&Body::new(bytes.clone().into())).unwrap();
        assert_eq!(archive(&value), bytes);
    }
}

#[test]
fn each_value_is_converted_or_refused_as_the_rules_say() {
    let mut outcomes = BTreeMap::<_, usize>::new();
    let mut count = |outcome| *outcomes.entry(outcome).or_default() += 1;
    for seed in 0..1500 {
        let dice = &mut Dice(seed);
        let (old, new) = versions(dice);
        for (old, new) in [(&old, &new), (&new, &old)] {
            let [writer, reader] = [old, new].map(|it| Layout::parse(&it.to_string()).unwrap());
            let conversion = Conversion::between(&writer, &reader);
            assert_eq!(conversion.is_ok(), fits(old, new), "{old} as {new}");
            let Ok(conversion) = conversion else {
                count("incompatible");
                continue;
            };
            for _ in 0..4 {
                let value = old.value(dice);
                let written = old.encode(&value);
                match (apply(&conversion, &written), expected(old, new, &value)) {
                    (Ok(bytes), Ok(it)) if bytes == new.encode(&it) => count(if bytes == written {
                        "unchanged"
                    } else {
                        "converted"
                    }),
                    (Err(refusal), Err(why)) if refusal.to_string().contains(why) => {
                        assert!(!conversion.takes_all_values(), "{old} as {new}");
                        count(why);
                    }
                    other => panic!("seed {seed}: {value:?} of {old} as {new}: {other:?}"),
                }
            }
        }
    }
    assert_eq!(
        outcomes.values().filter(|it| **it > 100).count(),
        5,
        "{outcomes:?}"
    );
}
