//! [`Integer`]: the type of a whole number, and the conversion of its values to another (rule E12).

use super::input::Input;
use super::layout::Layout;
use super::output::put_number;
use super::plan::Mismatch;

#[derive(Clone, Copy, Debug)]
pub(super) struct Integer {
    is_signed: bool,
    size: usize,
}

impl Integer {
    pub(super) fn of(layout: &Layout) -> Option<Self> {
        let bits = layout.word.strip_prefix(['u', 'i'])?;
        (bits.parse() == Ok(8 * layout.size)).then(|| Self {
            is_signed: layout.word.starts_with('i'),
            size: layout.size,
        })
    }

    /// Returns whether the other type is larger, and has all values of this one.
    pub(super) fn widens_to(self, other: Self) -> bool {
        self.size < other.size && (other.is_signed || !self.is_signed)
    }

    /// Writes the number at `from` as the type `new`. Returns false if that has no such value.
    pub(super) fn convert(
        self,
        (input, from): (Input<'_>, usize),
        new: Self,
        output: &mut [u8],
    ) -> Result<bool, Mismatch> {
        let number = self.read(input, from)?;
        let output = &mut output[..new.size];
        put_number(output, number);
        Ok(new.read(Input(output), 0)? == number)
    }

    /// Returns a number in two's complement. No conversion has both a `u128` and a negative number.
    fn read(self, input: Input<'_>, at: usize) -> Result<u128, Mismatch> {
        if self.is_signed {
            input.signed(at, self.size).map(i128::cast_unsigned)
        } else {
            input.unsigned(at, self.size)
        }
    }
}
