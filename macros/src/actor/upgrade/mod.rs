//! The errors for the attributes by which a program of 0.1.4 saves by hand. The next release
//! deletes this folder.

use syn::Attribute;

use crate::diag::Problems;

/// Reports each `#[saved]`, and makes it an `#[autosaved]`, so that no further errors follow.
pub(super) fn replace_saved(attributes: &mut [Attribute], problems: &mut Problems) {
    for attribute in attributes
        .iter_mut()
        .filter(|it| it.path().is_ident("saved"))
    {
        problems.at(
            &*attribute,
            "`#[saved]` is removed: make the state an `#[autosaved]` field of the struct, of the \
             type `Option<State>` if it has no default, and delete the calls of `cx.save` at the \
             ends of methods; the changelog has a table of the changes",
        );
        let (syn::Meta::Path(path)
        | syn::Meta::List(syn::MetaList { path, .. })
        | syn::Meta::NameValue(syn::MetaNameValue { path, .. })) = &mut attribute.meta;
        *path = syn::parse_quote!(autosaved);
    }
}

/// Reports and removes each `#[pipelined]`.
pub(super) fn remove_pipelined(attributes: &mut Vec<Attribute>, problems: &mut Problems) {
    for attribute in attributes.extract_if(.., |it| it.path().is_ident("pipelined")) {
        problems.at(
            attribute,
            "`#[pipelined]` is removed, because all methods of an actor with an `#[autosaved]` \
             field share their writes: delete this",
        );
    }
}
