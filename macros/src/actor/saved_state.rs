//! Generates the code for a saved state, which is a field of the struct.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Attribute, Fields, Generics, Ident, Member, Type};

use super::model::{last_segment, type_argument};
use super::self_type::SelfType;
use super::{allow_lints, upgrade, with_names};
use crate::attr;
use crate::diag::Problems;

/// The error for a second `#[autosaved]`.
pub(super) const ONE_STATE: &str =
    "an actor has one saved state: put both parts into a struct with `#[message]`";

pub(super) fn is_mark(attribute: &Attribute) -> bool {
    attribute.path().is_ident("autosaved")
}

/// The type of a state, and the earlier types of `#[autosaved(from = Old)]`.
struct StateTypes {
    own: Type,
    older: Vec<Type>,
}

/// The field with `#[autosaved]`, among all fields of its struct.
pub(super) struct SavedField {
    member: Member,
    types: StateTypes,
    all: Fields,
}

impl StateTypes {
    /// Generates the value of `Actor::SAVED_SCHEMAS`.
    fn schemas(&self) -> TokenStream {
        let types = std::iter::once(&self.own).chain(&self.older);
        quote!({
            use ::quorate::__private::NoShape as _;
            &[#(<::quorate::__private::FieldShape<#types>>::SCHEMA),*]
        })
    }

    /// Returns `State` if the type is `Option<State>`.
    fn within_option(&self) -> Option<&Type> {
        type_argument(last_segment(&self.own).filter(|it| it.ident == "Option")?)
    }

    /// Generates the function of `Stateful` that encodes an `Option`.
    fn encode(&self) -> Option<TokenStream> {
        let (own, _) = (&self.own, self.within_option()?);
        Some(quote! {
            fn encode(
                __state: &#own,
                __saved: ::core::option::Option<&::quorate::durable::StoredState>,
            ) -> ::core::result::Result<::quorate::durable::StoredState, ::quorate::__private::EncodeError> {
                ::quorate::__private::encode_optional(__state, __saved)
            }
        })
    }

    /// Generates the function of `Stateful` that converts older states.
    fn read_older(&self) -> Option<TokenStream> {
        let Self { own, older } = self;
        let reads = older.iter().map(|older| {
            // `__saved` is quoted separately, so that it keeps the macro's span. With the span of a
            // type that comes from `macro_rules!`, hygiene would hide the parameter.
            let saved = quote!(__saved);
            quote_spanned! {older.span()=>
                .or_else(|| #saved.read::<#older>().map(|__old| __old.map(::core::convert::Into::into)))
            }
        });
        (!older.is_empty()).then(|| {
            quote! {
                fn read_older(
                    __saved: &::quorate::durable::StoredState,
                ) -> ::core::option::Option<::core::result::Result<#own, ::quorate::__private::DecodeError>> {
                    ::core::option::Option::None #(#reads)*
                }
            }
        })
    }
}

/// Removes each `#[autosaved]`, because the compiler does not know it. Returns these attributes,
/// each with the index of its field.
pub(super) fn take_marks(fields: &mut Fields, problems: &mut Problems) -> Vec<(usize, Attribute)> {
    let mut marks = Vec::new();
    for (index, field) in fields.iter_mut().enumerate() {
        upgrade::replace_saved(&mut field.attrs, problems);
        let own = field.attrs.extract_if(.., |it| is_mark(it));
        marks.extend(own.map(|mark| (index, mark)));
    }
    marks
}

impl SavedField {
    /// Finds the field, and removes its attribute.
    pub(super) fn take(item: &mut syn::ItemStruct, problems: &mut Problems) -> Option<Self> {
        let mut marks = take_marks(&mut item.fields, problems).into_iter();
        let (index, mark) = marks.next()?;
        marks.for_each(|(_, second)| problems.at(second, ONE_STATE));
        let (member, field) = item.fields.members().zip(&item.fields).nth(index)?;
        if let Some(cfg) = with_names(&field.attrs, &["cfg"]).first() {
            problems.at(cfg, "each build must have the saved state: remove this");
        }
        if let Member::Unnamed(_) = member {
            for earlier in item.fields.iter().take(index) {
                if let Some(cfg) = with_names(&earlier.attrs, &["cfg"]).first() {
                    problems.at(cfg, "this moves the saved field: put that field first");
                }
            }
        }
        let (ident, arguments) = (&item.ident, item.generics.split_for_impl().1);
        let actor = SelfType::new(&syn::parse_quote!(#ident #arguments))?;
        let older = attr::types(&mark, "from", "OldState", problems);
        let mut types = StateTypes {
            own: actor.replace_in(&field.ty),
            older: older.iter().map(|it| actor.replace_in(it)).collect(),
        };
        // An `Option<State>` also reads what was saved as `State`.
        // The texts are compared, because a type from `macro_rules!` lies in an invisible group.
        let text = |ty: &Type| quote!(#ty).to_string().replace([' ', '\n'], "");
        let is_listed = |ty: &Type| types.older.iter().any(|it| text(it) == text(ty));
        if let Some(plain) = types.within_option().filter(|it| !is_listed(it)) {
            types.older.insert(0, plain.clone());
        }
        let all = item.fields.clone();
        Some(Self { member, types, all })
    }

    /// Adds the bounds that the generated impls of a generic struct need. The struct itself may
    /// lack them, because the user may have written them only on the impl.
    pub(super) fn add_bounds(&self, generics: &mut Generics) {
        let StateTypes { own, older } = &self.types;
        let bounds: syn::WhereClause = syn::parse_quote! {
            where
                Self: ::quorate::Actor,
                #own: ::quorate::message::Storable + ::core::default::Default,
                #(#older: ::quorate::message::Storable + ::core::convert::Into<#own>,)*
        };
        let clause = generics.make_where_clause();
        clause.predicates.extend(bounds.predicates);
    }

    /// Generates the constant `ActorPolicy::FIELD_WITH_SAVED`, which loads and encodes the field.
    pub(super) fn constant(&self) -> TokenStream {
        let (member, own, schemas) = (&self.member, &self.types.own, self.types.schemas());
        let allow_lints = allow_lints();
        quote! {
            #allow_lints
            const FIELD_WITH_SAVED: ::core::option::Option<::quorate::__private::SavedField<Self>> =
                ::core::option::Option::Some(::quorate::__private::SavedField {
                    schemas: #schemas,
                    load: |__actor, __system, __saved| {
                        __actor.#member = ::quorate::__private::load_field::<Self, #own>(__system, __saved)?;
                        ::core::result::Result::Ok(())
                    },
                    encode: |__actor, __saved| {
                        ::quorate::__private::encode_field::<Self, #own>(__actor.map(|__actor| &__actor.#member), __saved)
                    },
                    address: |__actor| (&raw const __actor.#member).addr(),
                    size: ::core::mem::size_of::<#own>(),
                });
        }
    }

    /// Generates one item with the impls of the struct.
    pub(super) fn impls(&self, ident: &Ident, generics: &Generics) -> TokenStream {
        let (params, arguments, clause) = generics.split_for_impl();
        let (own, read_older) = (&self.types.own, self.types.read_older());
        let default = quote_spanned!(own.span()=> <#own as ::core::default::Default>::default());
        let start = generics.params.is_empty().then(|| self.start(ident));
        let (allow_lints, encode) = (allow_lints(), self.types.encode());
        quote! {
            #allow_lints
            const _: () = {
                impl #params ::quorate::__private::Stateful<#own> for #ident #arguments #clause {
                    fn first_state() -> #own { #default }
                    #read_older
                    #encode
                }

                impl #params ::quorate::__private::Autosaved for #ident #arguments #clause {}

                #start
            };
        }
    }

    /// Generates the impl that starts the actor from the defaults of its fields. It is used if the
    /// struct has neither an `#[init]` nor a `Default`.
    fn start(&self, ident: &Ident) -> Option<TokenStream> {
        let has_cfg = |it: &syn::Field| !with_names(&it.attrs, &["cfg"]).is_empty();
        let starts = quote!(::quorate::__private::StartsAsDefault);
        let others = self.all.members().zip(&self.all);
        let others = others.filter(|(member, _)| *member != self.member);
        let (members, types): (Vec<_>, Vec<_>) = others.map(|(name, it)| (name, &it.ty)).unzip();
        let (member, own) = (&self.member, &self.types.own);
        // Each field needs a bound, and a bound cannot have a `cfg`. So a struct with a conditional
        // field gets no such impl.
        (!self.all.iter().any(has_cfg)).then(|| quote! {
            use ::quorate::__private::LacksDefault as _;

            #[diagnostic::do_not_recommend]
            impl<'__any> #starts<'__any, { <::quorate::__private::DefaultProbe<#ident>>::HAS_DEFAULT }> for #ident
            where
                #(#types: #starts<'__any>,)*
            {
                fn start() -> Self {
                    Self {
                        #member: <Self as ::quorate::__private::Stateful<#own>>::first_state(),
                        #(#members: <#types as #starts<'__any>>::start(),)*
                    }
                }
            }
        })
    }
}
