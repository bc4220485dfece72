//! Inspects how types are written (their *spelling*), to improve the compiler's errors.
//!
//! A macro cannot know which type a name stands for: a program may have an `Arc` of its own. So a
//! type is refused here only if it is wrong regardless of which types its names stand for. All
//! other checks are left to the compiler.

use proc_macro2::{Ident, Span, TokenStream, TokenTree};
use quote::ToTokens;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{
    Expr, GenericArgument, GenericParam, Generics, Lifetime, ParenthesizedGenericArguments, Path,
    PathArguments, PathSegment, TraitBound, Type, TypeFnPtr, TypeImplTrait, TypeParamBound,
    TypeReference, TypeTraitObject,
};

/// Names of types that cannot travel between nodes, and the advice for each.
const ADVICE: &[(&str, &str)] = &[
    (
        "Arc",
        "an `Arc` can hold only `str` or a slice: write `Box<T>` or `T`",
    ),
    (
        "Instant",
        "an `Instant` has a meaning on its machine only: write `SystemTime`",
    ),
    (
        "PathBuf",
        "the form of a path differs between systems: write `String`",
    ),
    ("Rc", "an `Rc` stays on its thread: write `Box<T>` or `T`"),
    (
        "ReplyPort",
        "to let another actor answer, write `other.method(..).forward(port)`",
    ),
    (
        "isize",
        "the width of `isize` differs between machines: write `i64`",
    ),
    (
        "usize",
        "the width of `usize` differs between machines: write `u64`",
    ),
];

/// Types that own values of their parameters.
const CONTAINERS: &[&str] = &[
    "BTreeMap", "BTreeSet", "Box", "HashMap", "HashSet", "Option", "Result", "Vec", "VecDeque",
];

/// Types of the language and its prelude that are messages, if their parameters are.
const PLAIN: &[&str] = &[
    "Box", "Option", "String", "Vec", "bool", "char", "f32", "f64", "i128", "i16", "i32", "i64",
    "i8", "u128", "u16", "u32", "u64", "u8",
];

/// The other message types of the standard library. They are listed apart because programs often
/// use these names for other types.
const STANDARD: &[&str] = &[
    "Duration",
    "IpAddr",
    "Ipv4Addr",
    "Ipv6Addr",
    "Result",
    "SocketAddr",
];

/// A part of a type that a message cannot have.
pub(crate) struct Found {
    pub(crate) span: Span,
    /// The description of the problem. Each function that returns a `Found` says whether this is a
    /// whole sentence or only the end of one.
    pub(crate) text: String,
}

/// Finds the first borrow or `impl Trait` in a type. The text of the result is the end of a
/// sentence, such as "is borrowed".
///
/// Function types and bounds with `for<'a>` do not count: their lifetimes are their own.
pub(crate) fn borrow(ty: &Type) -> Option<Found> {
    let mut search = BorrowSearch(None);
    search.visit_type(ty);
    search.0
}

/// Returns the advice to show if the compiler finds that this type cannot be sent between nodes. It
/// is a guess from the names in the type.
pub(crate) fn advice(ty: &Type) -> Option<&'static str> {
    owned_parts(ty).into_iter().find_map(|part| match part {
        Type::TraitObject(object) if any_name(object.to_token_stream(), &|it| it == "Error") => {
            Some("instead of a boxed error, write `quorate::HandlerError`")
        }
        Type::TraitObject(_) => {
            Some("instead of a trait object, write a struct or an enum with `#[message]`")
        }
        Type::Reference(_) => Some("instead of a reference, write an owned type"),
        _ => {
            let segment = last_segment(part)?;
            let is_slice = |it: &Type| matches!(it, Type::Slice(_)) || is_named(it, &["str"]);
            let is_fine = segment.ident == "Arc" && parameters(segment).all(is_slice);
            let found = ADVICE.iter().find(|it| segment.ident == it.0 && !is_fine);
            found.map(|it| it.1)
        }
    })
}

/// Finds the first part of a type that surely cannot move to another thread, or has no size. The
/// text is a sentence.
pub(crate) fn not_send(ty: &Type) -> Option<Found> {
    if let Type::TraitObject(object) = ty {
        return Some(Found {
            span: object.span(),
            text: "a trait object has no size: write `Box<dyn Trait + Send>`".to_owned(),
        });
    }
    owned_parts(ty).into_iter().find_map(|part| match part {
        Type::Path(path) if is_in_std(&path.path) && is_named(part, &["Rc"]) => Some(Found {
            span: last_segment(part)?.ident.span(),
            text: "a message moves between threads, and `Rc` cannot: write `Arc<T>` or `T`"
                .to_owned(),
        }),
        Type::TraitObject(object) => lone_standard_trait(object).map(|name| Found {
            span: name.span(),
            text: format!("a message moves between threads: write `dyn {name} + Send`"),
        }),
        _ => None,
    })
}

/// Returns whether the names in a type suggest that it is not `Send`.
pub(crate) fn may_not_be_send(ty: &Type) -> bool {
    owned_parts(ty).into_iter().any(|part| match part {
        Type::TraitObject(object) => {
            let has = |names: &[&str]| {
                any_name(object.to_token_stream(), &|it| {
                    names.iter().any(|name| it == name)
                })
            };
            has(&["Any", "Debug", "Display", "Error", "Future", "Iterator"]) && !has(&["Send"])
        }
        _ => is_named(part, &["Rc"]),
    })
}

/// Returns whether a type is made of numbers, strings, vectors and the like only.
pub(crate) fn is_plain(ty: &Type) -> bool {
    owned_parts(ty).iter().all(|it| is_named(it, PLAIN))
}

/// Returns the inner type of `Result<Result<..>, ..>`.
pub(crate) fn inner_result(ty: &Type) -> Option<&Type> {
    let PathArguments::AngleBracketed(list) = &last_segment(ty)?.arguments else {
        return None;
    };
    match list.args.first()? {
        GenericArgument::Type(inner) if is_named(inner, &["Result"]) => Some(inner),
        _ => None,
    }
}

/// Returns whether all names in a type are names of the standard library's message types.
pub(crate) fn is_standard(ty: &Type) -> bool {
    owned_parts(ty)
        .iter()
        .all(|it| is_named(it, PLAIN) || is_named(it, STANDARD))
}

/// Returns whether a type is a path that ends in one of these names.
pub(crate) fn is_named(ty: &Type, names: &[&str]) -> bool {
    last_segment(ty).is_some_and(|it| names.contains(&it.ident.to_string().as_str()))
}

/// Returns whether the tokens mention any of these generic parameters.
pub(crate) fn is_generic(tokens: &impl ToTokens, generics: &Generics) -> bool {
    generics
        .params
        .iter()
        .any(|it| mentions(tokens.to_token_stream(), parameter_name(it)))
}

pub(crate) fn parameter_name(parameter: &GenericParam) -> &Ident {
    match parameter {
        GenericParam::Lifetime(it) => &it.lifetime.ident,
        GenericParam::Type(it) => &it.ident,
        GenericParam::Const(it) => &it.ident,
    }
}

pub(crate) fn mentions(tokens: TokenStream, name: &Ident) -> bool {
    any_name(tokens, &|it| it == name)
}

/// Returns whether an identifier at any depth passes the test.
pub(crate) fn any_name(tokens: TokenStream, test: &dyn Fn(&Ident) -> bool) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Ident(ident) => test(&ident),
        TokenTree::Group(group) => any_name(group.stream(), test),
        _ => false,
    })
}

/// Returns a type and the types in its standard containers. Arrays and tuples are replaced by their
/// elements.
pub(crate) fn owned_parts(ty: &Type) -> Vec<&Type> {
    match ty {
        Type::Group(group) => owned_parts(&group.elem),
        Type::Paren(paren) => owned_parts(&paren.elem),
        Type::Array(array) => owned_parts(&array.elem),
        Type::Tuple(tuple) => tuple.elems.iter().flat_map(owned_parts).collect(),
        _ => {
            let container = last_segment(ty).filter(|_| is_named(ty, CONTAINERS));
            let inner = container
                .into_iter()
                .flat_map(parameters)
                .flat_map(owned_parts);
            std::iter::once(ty).chain(inner).collect()
        }
    }
}

fn last_segment(ty: &Type) -> Option<&PathSegment> {
    match ty {
        Type::Group(group) => last_segment(&group.elem),
        Type::Path(path) => path.path.segments.last(),
        _ => None,
    }
}

fn parameters(segment: &PathSegment) -> impl Iterator<Item = &Type> {
    let arguments = match &segment.arguments {
        PathArguments::AngleBracketed(arguments) => Some(&arguments.args),
        _ => None,
    };
    arguments.into_iter().flatten().filter_map(|it| match it {
        GenericArgument::Type(ty) => Some(ty),
        _ => None,
    })
}

fn is_in_std(path: &Path) -> bool {
    path.segments.first().is_some_and(|it| it.ident == "std")
}

/// Returns the trait of a trait object that surely lacks `Send`: one that has a single bound, which
/// is a closure trait or has a path that begins with `std`.
fn lone_standard_trait(object: &TypeTraitObject) -> Option<&Ident> {
    let (1, TypeParamBound::Trait(bound)) = (object.bounds.len(), object.bounds.first()?) else {
        return None;
    };
    let last = bound.path.segments.last()?;
    let is_closure = matches!(last.arguments, PathArguments::Parenthesized(_));
    (is_closure || is_in_std(&bound.path) && last.ident != "Send").then_some(&last.ident)
}

/// Keeps the first borrow in a type.
struct BorrowSearch(Option<Found>);

impl BorrowSearch {
    fn note(&mut self, span: Span, text: &str) {
        let text = text.to_owned();
        self.0.get_or_insert(Found { span, text });
    }
}

impl<'ast> Visit<'ast> for BorrowSearch {
    fn visit_type_reference(&mut self, reference: &'ast TypeReference) {
        if reference
            .lifetime
            .as_ref()
            .is_none_or(|it| it.ident != "static")
        {
            self.note(reference.and_token.span, "is borrowed");
        }
        visit::visit_type(self, &reference.elem);
    }

    fn visit_lifetime(&mut self, lifetime: &'ast Lifetime) {
        if lifetime.ident != "static" {
            self.note(lifetime.span(), "borrows");
        }
    }

    fn visit_type_impl_trait(&mut self, ty: &'ast TypeImplTrait) {
        self.note(ty.impl_token.span, "is an `impl Trait`");
    }

    fn visit_trait_bound(&mut self, bound: &'ast TraitBound) {
        if bound.lifetimes.is_none() {
            visit::visit_trait_bound(self, bound);
        }
    }

    fn visit_expr(&mut self, _: &'ast Expr) {}

    fn visit_type_fn_ptr(&mut self, _: &'ast TypeFnPtr) {}

    fn visit_parenthesized_generic_arguments(&mut self, _: &'ast ParenthesizedGenericArguments) {}
}

#[cfg(test)]
mod tests {
    use super::{borrow, not_send};

    fn parsed(text: &str) -> syn::Type {
        syn::parse_str(text).expect("the test passes a valid type")
    }

    #[test]
    fn borrows_are_found_at_any_depth() {
        for borrowed in [
            "&u8",
            "Option<&u8>",
            "Cow<'_, str>",
            "Vec<(u8, &'a str)>",
            "impl Copy",
            "&'static &u8",
        ] {
            assert!(borrow(&parsed(borrowed)).is_some(), "{borrowed}");
        }
        for owned in [
            "&'static str",
            "&'static mut u8",
            "fn(&str) -> &str",
            "Box<dyn Fn(&str) -> u8>",
            "Box<dyn for<'a> Visitor<'a>>",
        ] {
            assert!(borrow(&parsed(owned)).is_none(), "{owned}");
        }
    }

    #[test]
    fn only_types_that_surely_cannot_change_threads_are_found() {
        for bound in [
            "std::rc::Rc<u8>",
            "dyn Job",
            "Result<u8, Box<dyn std::error::Error>>",
            "Box<dyn FnOnce(&str)>",
        ] {
            assert!(not_send(&parsed(bound)).is_some(), "{bound}");
        }
        for free in [
            "Box<dyn Error>",
            "Box<dyn FnOnce(&str) + Send>",
            "Rc<u8>",
            "Sendable<std::rc::Rc<u8>>",
        ] {
            assert!(not_send(&parsed(free)).is_none(), "{free}");
        }
    }
}
