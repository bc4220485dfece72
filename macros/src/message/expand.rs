//! Generates the impls of a message type: rkyv's traits through rkyv's derives, and `Message` and
//! `Encodable`.
//!
//! The shape is a hash of all field names, field types and variant names, in order. The name of the
//! type is not part of it, so a type can be renamed while nodes of both versions run.
//!
//! The derives archive a field through the wrapper `quorate::__private::Field`, in the encoding
//! that a [probe](crate::probe) has chosen. Fields of plain types, such as numbers and strings, get
//! no wrapper. That compiles faster, and lets rkyv copy a slice of structs of numbers in one step.

use proc_macro2::{Ident, TokenStream};
use quote::{ToTokens, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{Attribute, Data, DeriveInput, Field, Fields, Generics, parse_quote};

use super::attributes::{self, Conditional, cfgs, has_key, rkyv_has};
use super::{enums, hidden_name, own_name};
use crate::diag::Problems;
use crate::probe::Probe;
use crate::{comment, types, was};

pub(crate) fn expand(mut input: DeriveInput, problems: Problems) -> TokenStream {
    let errors = problems.into_tokens();
    let original = enums::needs_copy(&input).then(|| enums::without_helpers(input.clone()));
    let mut parts = Parts {
        ident: input.ident.clone(),
        generics: input.generics.clone(),
        items: enums::assign_tags(&mut input),
        shapes: Vec::new(),
    };
    let (name, comment) = (
        input.ident.unraw().to_string(),
        comment::summary(&input.attrs),
    );
    let schema = parts.schema(&mut input.data);
    let name = if input.generics.params.is_empty() {
        quote!(Plain(#name))
    } else {
        quote!(Generic(::core::any::type_name::<Self>))
    };
    let schema = quote!(&__quorate::Schema::Named(__quorate::RustName::#name, #comment, #schema));
    let impls = parts.impls(&schema, rkyv_has(&input.attrs, &["as", "remote", "repr"]));
    let aliases = original.is_some().then(|| enums::make_copy(&mut input));
    quote! {
        #errors
        #original
        #aliases

        #[derive(::quorate::__private::rkyv::Archive, ::quorate::__private::rkyv::Serialize, ::quorate::__private::rkyv::Deserialize)]
        #[rkyv(crate = ::quorate::__private::rkyv, attr(allow(missing_docs)))]
        #input

        #impls
    }
}

/// Collects the code that follows from the fields.
struct Parts {
    ident: Ident,
    /// The parameters of the type, with the bounds that its fields need.
    generics: Generics,
    /// The helper items, such as constants and aliases, that are emitted next to the type.
    items: TokenStream,
    /// The shapes of the fields of all variants.
    shapes: Vec<TokenStream>,
}

impl Parts {
    fn impls(mut self, schema: &TokenStream, is_opaque: bool) -> TokenStream {
        if !self.generics.params.is_empty() {
            self.require(&quote!(Self: ::core::marker::Send + 'static));
        }
        let Self {
            ident,
            generics,
            items,
            shapes,
        } = self;
        let (parameters, arguments, bounds) = generics.split_for_impl();
        let constants = if is_opaque {
            quote!(const SHAPE: u64 = __quorate::shape_of(#schema, &[#(#shapes),*]);)
        } else {
            quote! {
                const SHAPE: u64 = __quorate::shape_of(<Self as ::quorate::message::Message>::SCHEMA, &[#(#shapes),*]);
                const SCHEMA: &'static __quorate::Schema = #schema;
            }
        };
        quote! {
            #items

            const _: () = {
                use ::quorate::__private::{self as __quorate, NoShape as _};

                #[automatically_derived]
                impl #parameters ::quorate::message::Message for #ident #arguments #bounds { #constants }

                #[automatically_derived]
                impl #parameters ::quorate::message::Encodable for #ident #arguments #bounds {
                    type Codec = __quorate::Native;
                }
            };
        }
    }

    /// Returns the constant expression of the schema, and prepares the fields for the derives.
    fn schema(&mut self, data: &mut Data) -> TokenStream {
        match data {
            Data::Struct(data) => {
                let fields = self.fields(&mut data.fields, &TokenStream::new());
                quote!(&__quorate::Schema::Struct(#fields))
            }
            Data::Enum(data) => {
                let variants = data.variants.iter_mut().map(|variant| {
                    let name = take_name(&mut variant.attrs, variant.ident.unraw().to_string());
                    let cfgs = cfgs(&variant.attrs);
                    let tag = variant.discriminant.as_ref();
                    let tag =
                        tag.map_or_else(|| quote!(None), |(_, tag)| quote!(Some(const { #tag })));
                    let fields = self.fields(&mut variant.fields, &cfgs);
                    let comment = comment::summary(&variant.attrs);
                    quote! {
                        #cfgs
                        __quorate::SchemaVariant { name: #name, comment: #comment, tag: ::core::option::Option::#tag, fields: #fields }
                    }
                });
                quote!(&__quorate::Schema::Enum(&[#(#variants),*]))
            }
            Data::Union(_) => TokenStream::new(),
        }
    }

    fn fields(&mut self, fields: &mut Fields, variant_cfgs: &TokenStream) -> TokenStream {
        let fields = fields.iter_mut().enumerate().map(|(index, field)| {
            let name = own_name(index, field);
            let name = take_name(&mut field.attrs, name);
            let mut cfgs = cfgs(&field.attrs);
            cfgs.extend(variant_cfgs.clone());
            let (comment, is_private) = (comment::summary(&field.attrs), is_private(&field.attrs));
            let is_pub = matches!(field.vis, syn::Visibility::Public(_));
            let (shape, schema) = self.shape_and_schema(field, &cfgs);
            self.shapes.push(quote!(#cfgs #shape));
            let is_ignorable = self.is_ignorable(field, &schema, &cfgs);
            quote! {
                #cfgs
                __quorate::SchemaField { name: #name, comment: #comment, is_ignorable: #is_ignorable, is_private: #is_private, is_pub: #is_pub, schema: #schema }
            }
        });
        quote!(&[#(#fields),*])
    }

    fn shape_and_schema(
        &mut self,
        field: &mut Field,
        cfgs: &TokenStream,
    ) -> (TokenStream, TokenStream) {
        let is_serde = has_key(&field.attrs, "message", "serde");
        attributes::take(&mut field.attrs, "message");
        let (ty, is_generic) = (&field.ty, types::is_generic(&field.ty, &self.generics));
        // The user's `#[rkyv(with)]` is respected only on types of the standard library. On other
        // types, the `with` that is added below overrides it. This must stay so, because stored
        // data was written that way.
        let has_own_with = rkyv_has(&field.attrs, &["with"]) && types::is_standard(ty);
        if !is_serde && (has_own_with || !is_generic && types::is_plain(ty)) {
            let shape = quote!(<__quorate::FieldShape<#ty>>::SHAPE);
            let schema = if has_own_with {
                quote!(&__quorate::Schema::Opaque(#shape))
            } else {
                quote!(<__quorate::FieldShape<#ty>>::SCHEMA)
            };
            return (shape, schema);
        }
        let encoding = match (is_serde, is_generic) {
            (false, false) => Probe::Field.encoding(ty),
            (false, true) => quote!({ ::quorate::__private::BY_CODEC }),
            (true, false) => Probe::Serde.encoding(ty),
            (true, true) if types::is_named(ty, &["Option"]) => {
                Probe::Serde.encoding(&parse_quote!(::core::option::Option<()>))
            }
            (true, true) => Probe::Serde.encoding(&parse_quote!(())),
        };
        // The derives repeat the wrapper many times. With an alias, the probe is compiled once.
        let with = hidden_name(&self.ident, &format!("Field{}", self.shapes.len()));
        self.items
            .extend(quote!(#cfgs type #with = ::quorate::__private::Field<#encoding>;));
        field.attrs.push(parse_quote!(#[rkyv(with = #with)]));
        if is_generic && is_serde {
            self.require(&quote!(#ty: __quorate::FieldType<#encoding>));
        } else if is_generic && cfgs.is_empty() {
            self.require(&quote!(#ty: ::quorate::message::Encodable));
        } else if is_generic {
            // A bound cannot have a `#[cfg]`, and the field's type may exist only under it.
            for parameter in self.generics.clone().type_params().map(|it| &it.ident) {
                if types::mentions(ty.to_token_stream(), parameter) {
                    self.require(&quote!(#parameter: ::quorate::message::Encodable));
                }
            }
        } else if types::advice(ty).is_some() {
            // The field's type is probably reported already as one that cannot be sent. With this
            // bound, the compiler does not also report that it is not `Send`.
            self.require(&quote!(for<'__any> Self: ::core::marker::Send));
        }
        let described = quote!(<#with as __quorate::Describes<#ty>>);
        (quote!(#described::SHAPE), quote!(#described::SCHEMA))
    }

    /// Returns the expression that says whether a field is ignorable. Also generates a check that
    /// an ignorable field's type has an empty value.
    fn is_ignorable(
        &mut self,
        field: &mut Field,
        schema: &TokenStream,
        cfgs: &TokenStream,
    ) -> TokenStream {
        let marks = attributes::take(&mut field.attrs, "ignorable");
        let Some(first) = marks.first() else {
            return quote!(false);
        };
        let predicates = marks.iter().map(Conditional::predicate);
        let is_marked = quote!(::core::cfg!(any(#(#predicates),*)));
        let refusal = quote_spanned! {first.meta.span()=>
            ::core::panic!("`#[ignorable]` needs a type with an empty value, such as a number, a string or a list: write `Option<T>`")
        };
        let check = quote!(if #is_marked && !__quorate::has_empty_value(#schema) { #refusal });
        if types::is_generic(&field.ty, &self.generics) {
            return quote!({ #check #is_marked });
        }
        // The check goes into a free constant, which the compiler always evaluates. Inside the
        // schema, it would run only if the schema is used.
        self.items.extend(quote! {
            #cfgs
            const _: () = { use ::quorate::__private::{self as __quorate, NoShape as _}; #check };
        });
        is_marked
    }

    fn require(&mut self, bound: &TokenStream) {
        let clause = self.generics.make_where_clause();
        clause.predicates.push(parse_quote!(#bound));
    }
}

/// Returns the name under which a field or a variant is stored, and removes its `#[was]`.
fn take_name(attrs: &mut Vec<Attribute>, own: String) -> String {
    let name = was::stored_name(attrs, own);
    attributes::take(attrs, "was");
    name
}

/// Returns whether a field is left out of the JSON for clients. This includes a field that serde
/// never writes, so that an HTTP route which moves from serde to the gateway reveals no more than
/// before.
fn is_private(attrs: &[Attribute]) -> bool {
    has_key(attrs, "message", "private") || attributes::is_skipped_by_serde(attrs)
}
