//! The attribute [`macro@boxed`].

use proc_macro::TokenStream;
use quote::quote;
use syn::visit_mut::{self, VisitMut};
use syn::{ItemFn, Lifetime, ReturnType, TypeReference, parse_macro_input, parse_quote};

/// Makes an `async fn` return its future in a box.
///
/// Rust compiles the body of an `async fn` in the crate that polls it, and again in each further one. Behind a box, it
/// is compiled once, in its own crate, and a caller need not look into it to prove that it is `Send`. Each call
/// allocates, so use this on what other crates call, but not on what runs for each message.
///
/// ```
/// #[eunoe_boxed::boxed]
/// async fn length(prefix: &str, name: Option<&str>) -> usize {
///     prefix.len() + name.map_or(0, str::len)
/// }
///
/// let _: std::pin::Pin<Box<dyn Future<Output = usize> + Send + '_>> = length("a", Some("b"));
/// ```
#[proc_macro_attribute]
pub fn boxed(_: TokenStream, function: TokenStream) -> TokenStream {
    let mut function = parse_macro_input!(function as ItemFn);
    let signature = &mut function.sig;
    signature.asyncness = None;
    signature.generics.params.insert(0, parse_quote!('call));
    OneLifetime.visit_signature_mut(signature);
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    signature.output = parse_quote!(-> ::std::pin::Pin<Box<dyn Future<Output = #output> + Send + 'call>>);
    let body = &function.block;
    function.block = parse_quote!({ Box::pin(async move #body) });
    quote!(#function).into()
}

/// Gives all borrowed arguments the lifetime of the call. With bounds between several lifetimes, as `async-trait` and
/// `async-recursion` write them, the compiler would repeat its slow proofs of `Send` for each function.
struct OneLifetime;

impl VisitMut for OneLifetime {
    fn visit_receiver_mut(&mut self, receiver: &mut syn::Receiver) {
        if let syn::ReceiverKind::Reference(_, lifetime, _) = &mut receiver.kind {
            *lifetime = Some(parse_quote!('call));
        }
        visit_mut::visit_receiver_mut(self, receiver);
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference.lifetime.get_or_insert_with(|| parse_quote!('call));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    /// A function pointer has its own lifetimes.
    fn visit_type_fn_ptr_mut(&mut self, _: &mut syn::TypeFnPtr) {}

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('call);
        }
    }
}
