//! Generates the impls of a message: rkyv's, by its derives, and `Message` with the shape.
//!
//! The shape is a hash of all field names, field types and variant names, in order. The name of the
//! type is not part of it, so a type can be renamed while nodes of both versions run.
//!
//! # One error for a field that cannot travel
//!
//! The derives write a bound for each field, such as `Line: Archive`. When `Line` is not a message,
//! the compiler reports each of these bounds, in rkyv's words. So the derives see such a field
//! through `quorate::__private::Field`, which keeps the bounds silent until `impl Message` needs
//! them. All tokens of that impl have one span, because the compiler reports a missing trait once a
//! span.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::{Attribute, Data, DeriveInput, Field, Fields, parse_quote};

use crate::diag::Problems;
use crate::types;

pub(crate) fn expand(mut input: DeriveInput, problems: Problems) -> TokenStream {
    let errors = problems.into_tokens();
    let (cfgs, hash) = (cfgs(&input.attrs), hash(&input.data));
    let schema = schema(&input.data);
    let unknown = wrap_fields(&mut input.data);
    let mut ident = input.ident.clone();
    // With several such fields, only the compiler knows which of them is wrong. Its text names the
    // type.
    if let [span] = unknown[..] {
        ident.set_span(span);
    }
    let message = quote_spanned! {ident.span()=>
        impl ::quorate::Message for #ident {
            const SHAPE: u64 = #hash;
            const SCHEMA: &'static ::quorate::__private::Schema = #schema;
        }
    };
    quote! {
        #errors

        #[derive(::quorate::__private::rkyv::Archive, ::quorate::__private::rkyv::Serialize, ::quorate::__private::rkyv::Deserialize)]
        #[rkyv(crate = ::quorate::__private::rkyv, attr(allow(missing_docs)))]
        #input

        #cfgs
        #message
    }
}

/// Wraps the fields that may have no archive. Returns the spans of those that only the compiler can
/// check.
fn wrap_fields(data: &mut Data) -> Vec<Span> {
    let fields: Vec<&mut Field> = match data {
        Data::Struct(data) => data.fields.iter_mut().collect(),
        Data::Enum(data) => data
            .variants
            .iter_mut()
            .flat_map(|variant| variant.fields.iter_mut())
            .collect(),
        Data::Union(_) => Vec::new(),
    };
    let mut unknown = Vec::new();
    for field in fields {
        field.attrs.retain(|it| !it.path().is_ident("ignorable"));
        let part = types::unknown(&field.ty);
        let with: Attribute = if types::local_only_field(&field.ty).is_some() {
            parse_quote!(#[rkyv(with = ::quorate::__private::RefusedField)])
        } else {
            unknown.extend(part);
            if types::collection(&field.ty).is_some() {
                parse_quote!(#[rkyv(with = ::quorate::__private::Collected)])
            } else if part.is_some() {
                parse_quote!(#[rkyv(with = ::quorate::__private::Field)])
            } else {
                continue;
            }
        };
        field.attrs.push(with);
    }
    unknown
}

/// Returns the constant expression that computes the shape.
fn hash(data: &Data) -> TokenStream {
    let steps = match data {
        Data::Struct(data) => {
            let fields = hash_fields(&data.fields);
            quote!(let __hash = ::quorate::remote::shape::start("struct"); #fields)
        }
        Data::Enum(data) => {
            let variants = data.variants.iter().map(|variant| {
                let (cfgs, name) = (cfgs(&variant.attrs), variant.ident.unraw().to_string());
                let fields = hash_fields(&variant.fields);
                quote! {
                    #cfgs
                    let __hash = {
                        let __hash = ::quorate::remote::shape::text(__hash, #name);
                        #fields
                        __hash
                    };
                }
            });
            quote!(let __hash = ::quorate::remote::shape::start("enum"); #(#variants)*)
        }
        Data::Union(_) => TokenStream::new(),
    };
    quote!({ use ::quorate::__private::NoShape as _; #steps __hash })
}

fn hash_fields(fields: &Fields) -> TokenStream {
    fields
        .iter()
        .enumerate()
        .map(|(index, field)| hash_field(index, field))
        .collect()
}

/// Returns the constant expression of the schema.
fn schema(data: &Data) -> TokenStream {
    let kind = match data {
        Data::Struct(data) => {
            let fields = schema_fields(&data.fields);
            quote!(Struct(#fields))
        }
        Data::Enum(data) => {
            let variants = data.variants.iter().map(|variant| {
                let (cfgs, name) = (cfgs(&variant.attrs), variant.ident.unraw().to_string());
                let tag = variant.discriminant.as_ref();
                let tag = tag.map_or_else(|| quote!(None), |(_, tag)| quote!(Some(#tag)));
                let fields = schema_fields(&variant.fields);
                quote!(#cfgs (#name, ::core::option::Option::#tag, #fields))
            });
            quote!(Enum(&[#(#variants),*]))
        }
        Data::Union(_) => TokenStream::new(),
    };
    quote!({
        use ::quorate::__private::NoShape as _;
        &::quorate::__private::Schema::#kind
    })
}

fn schema_fields(fields: &Fields) -> TokenStream {
    let fields = fields.iter().enumerate().map(|(index, field)| {
        let (cfgs, (name, ty)) = (cfgs(&field.attrs), name_and_type(index, field));
        let is_ignorable = field.attrs.iter().any(|it| it.path().is_ident("ignorable"));
        quote!(#cfgs (#name, #is_ignorable, <::quorate::__private::FieldShape<#ty>>::SCHEMA))
    });
    quote!(&[#(#fields),*])
}

fn name_and_type(index: usize, field: &Field) -> (String, TokenStream) {
    let mut ty = field.ty.to_token_stream();
    if types::collection(&field.ty).is_some() {
        ty = quote!(::quorate::__private::Collected<#ty>);
    }
    let name = field.ident.as_ref();
    (
        name.map_or_else(|| index.to_string(), |ident| ident.unraw().to_string()),
        ty,
    )
}

fn hash_field(index: usize, field: &Field) -> TokenStream {
    let (cfgs, (name, ty)) = (cfgs(&field.attrs), name_and_type(index, field));
    quote! {
        #cfgs
        let __hash = ::quorate::remote::shape::number(
            ::quorate::remote::shape::text(__hash, #name),
            <::quorate::__private::FieldShape<#ty>>::SHAPE,
        );
    }
}

fn cfgs(attrs: &[Attribute]) -> TokenStream {
    attrs
        .iter()
        .filter(|attribute| attribute.path().is_ident("cfg"))
        .map(ToTokens::to_token_stream)
        .collect()
}
