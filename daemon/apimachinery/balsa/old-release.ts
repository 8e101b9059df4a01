/** The servers put this `NoSchedule` taint on an agent whose release is too old for them. */
export const oldReleaseTaint = 'balsa.io/ReleaseTooOld';
